package directio

import (
	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

// Enable turns direct I/O on, if the kernel says that whole pages are aligned well enough for it.
func Enable(f vfs.File) (enabled bool) {
	fd := f.Fd()
	var stat unix.Statx_t
	if fd == vfs.InvalidFd || unix.Statx(int(fd), "", unix.AT_EMPTY_PATH, unix.STATX_DIOALIGN, &stat) != nil {
		return false
	}
	if stat.Mask&unix.STATX_DIOALIGN == 0 || stat.Dio_offset_align == 0 || max(stat.Dio_offset_align, stat.Dio_mem_align) > PageSize {
		return false
	}
	return setMode(f, unix.O_DIRECT) == nil
}

// Disable undoes a successful Enable.
func Disable(f vfs.File) error { return setMode(f, 0) }

func setMode(f vfs.File, direct int) error {
	flags, err := unix.FcntlInt(f.Fd(), unix.F_GETFL, 0)
	if err != nil {
		return err
	}
	_, err = unix.FcntlInt(f.Fd(), unix.F_SETFL, flags&^unix.O_DIRECT|direct)
	return err
}
