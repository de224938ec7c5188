package journal

import (
	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

// bypassCache turns direct I/O on, if the kernel says that whole pages are aligned well enough for it. That halves the
// processor time of a small sync, and leaves the page cache to data that will be read.
func bypassCache(f vfs.File) {
	fd := f.Fd()
	var stat unix.Statx_t
	if fd == vfs.InvalidFd || unix.Statx(int(fd), "", unix.AT_EMPTY_PATH, unix.STATX_DIOALIGN, &stat) != nil {
		return
	}
	if stat.Mask&unix.STATX_DIOALIGN == 0 || stat.Dio_offset_align == 0 || max(stat.Dio_offset_align, stat.Dio_mem_align) > pageSize {
		return
	}
	if flags, err := unix.FcntlInt(fd, unix.F_GETFL, 0); err == nil {
		_, _ = unix.FcntlInt(fd, unix.F_SETFL, flags|unix.O_DIRECT) // without it, syncs are only slower
	}
}
