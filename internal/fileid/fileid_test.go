//go:build linux || darwin

package fileid

import (
	"os"
	"testing"
)

// A file must keep its ID through a write and a rename, and a copy in its place must get another.
func TestCopyDiffers(t *testing.T) {
	t.Chdir(t.TempDir())
	write := func(name string) ID {
		if err := os.WriteFile(name, []byte("same"), 0o600); err != nil {
			t.Fatal(err)
		}
		id, err := Of(name)
		if err != nil {
			t.Fatal(err)
		}
		return id
	}
	original := write("file")
	if err := os.Rename("file", "aside"); err != nil {
		t.Fatal(err)
	}
	if renamed := write("aside"); renamed != original {
		t.Errorf("%v has become %v", original, renamed)
	}
	if copied := write("file"); copied.Inode == original.Inode || copied.Volume != original.Volume {
		t.Errorf("the copy of %v is %v", original, copied)
	}
}
