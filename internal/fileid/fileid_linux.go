package fileid

import (
	"cmp"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// Of returns the ID of a file.
func Of(path string) (id ID, err error) {
	var file unix.Stat_t
	var system unix.Statfs_t
	if err := cmp.Or(unix.Stat(path, &file), unix.Statfs(path, &system)); err != nil {
		return id, &os.PathError{Op: "stat", Path: path, Err: err}
	}
	id.Inode = fmt.Sprintf("inode %d%s", file.Ino, birth(path))
	if boot := Boot(); boot != "" {
		id.Volume = fmt.Sprintf("boot %s, device %s, file system %x", boot, device(file.Dev), system.Fsid.Val)
	}
	return id, nil
}

// birth returns a file's creation time, which distinguishes files with the same inode number. Not every file
// system records it.
func birth(path string) string {
	var file unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_BTIME, &file) != nil || file.Mask&unix.STATX_BTIME == 0 {
		return ""
	}
	return fmt.Sprintf(" of %d.%09d", file.Btime.Sec, file.Btime.Nsec)
}

// device names a device. The kernel reuses a device's number for the next disk that is attached, so the name
// includes the disk's sequence number (Linux 5.15 and later). A partition uses the sequence number of its disk.
func device(dev uint64) string {
	number := fmt.Sprintf("%d:%d", unix.Major(dev), unix.Minor(dev))
	dir := "/sys/dev/block/" + number
	return number + "#" + cmp.Or(readLine(dir+"/diskseq"), readLine(dir+"/../diskseq"))
}
