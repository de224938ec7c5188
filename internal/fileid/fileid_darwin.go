package fileid

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// Of returns the ID of a file.
func Of(path string) (id ID, err error) {
	var file unix.Stat_t
	if err := unix.Stat(path, &file); err != nil {
		return id, &os.PathError{Op: "stat", Path: path, Err: err}
	}
	id.Inode = fmt.Sprintf("inode %d of %d.%09d", file.Ino, file.Btim.Sec, file.Btim.Nsec)
	if boot, err := unix.Sysctl("kern.bootsessionuuid"); err == nil {
		id.Volume = fmt.Sprintf("boot %s, device %d", boot, file.Dev)
	}
	return id, nil
}
