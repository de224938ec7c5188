package tempfile

import (
	"testing"

	"github.com/walle-log/walle/pgfront/query/memory"
)

// One role must not take all the room for temporary files, nor all the files that the process may open.
func TestPartOfRole(t *testing.T) {
	const disk = 100 * growBlocks * BlockSize
	var whole *Space
	whole = NewSpace(t.TempDir(), func() (int64, error) { return disk - whole.Used(), nil })
	hog, other := NewFile(whole.ForRole(), nil, -1), NewFile(whole.ForRole(), nil, -1)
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
	if whole.Used() != 0 || hog.space.files.Load() != 0 || whole.spills.Load() != 0 {
		t.Errorf("%d bytes and %d files are left", whole.Used(), hog.space.files.Load())
	}
	hog.space.files.Store(filesOfRole)
	if NewFile(hog.space, nil, -1).grow() == nil {
		t.Error("a role gets one file too many")
	}
}

// The statements that spill on a full node must be counted over all roles, and be refused before they fill its memory.
func TestCrowdOfFiles(t *testing.T) {
	whole := NewSpace(t.TempDir(), func() (int64, error) { return 1 << 40, nil })
	full := memory.NewLimit(1, 1)
	for _, want := range []int{64, 4} {
		part, owner := whole.ForRole(), full.NewRole(func() memory.Quota { return memory.Quota{} }).NewAccount()
		admitted := 0
		for range 100 {
			f := NewFile(part, owner, -1)
			if f.NewRowFile(nil).Add(nil) != nil {
				f.Close()
				continue
			}
			defer f.Close()
			admitted++
		}
		if admitted != want {
			t.Errorf("%d statements of a role spill, want %d", admitted, want)
		}
	}
}
