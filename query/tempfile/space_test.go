package tempfile

import "testing"

// One role must not take all the room for temporary files, nor all the files that the process may open.
func TestPartOfRole(t *testing.T) {
	const disk = 100 * growBlocks * BlockSize
	var whole *Space
	whole = NewSpace(t.TempDir(), func() (int64, error) { return disk - whole.Used(), nil })
	hog, other := NewFile(whole.ForRole(), -1, nil), NewFile(whole.ForRole(), -1, nil)
	for hog.grow() == nil {
	}
	if used := whole.Used(); used != disk*4/10 {
		t.Errorf("one role has %d of %d bytes", used, disk)
	}
	if err := other.grow(); err != nil {
		t.Errorf("another role: %v", err)
	}
	hog.Close()
	other.Close()
	if whole.Used() != 0 || hog.space.files.Load() != 0 {
		t.Errorf("%d bytes and %d files are left", whole.Used(), hog.space.files.Load())
	}
	hog.space.files.Store(filesOfRole)
	if NewFile(hog.space, -1, nil).grow() == nil {
		t.Error("a role gets one file too many")
	}
}
