package writeback

import (
	"os"

	"golang.org/x/sys/unix"
)

// push starts writing the last step to the disk, and waits for the previous step. It must return any error,
// because the kernel reports a failed write only once, so the final sync would not report it again.
func (w *Writer) push() error {
	fd, last := int(w.File.Fd()), w.size-step
	err := unix.SyncFileRange(fd, last, step, unix.SYNC_FILE_RANGE_WRITE)
	if err == nil && last > 0 {
		err = unix.SyncFileRange(fd, last-step, step, unix.SYNC_FILE_RANGE_WRITE_AND_WAIT)
		if w.Uncached {
			_ = unix.Fadvise(fd, last-step, step, unix.FADV_DONTNEED) // only advice
		}
	}
	switch err {
	case nil, unix.ENOSYS, unix.EOPNOTSUPP, unix.EPERM, unix.EINVAL: // some sandboxes and file systems refuse the call
		return nil
	}
	return &os.PathError{Op: "write", Path: w.File.Name(), Err: err}
}

// Start begins to write the dirty pages of a file that is filled in no particular order. It reports no error.
func Start(f *os.File) { _ = unix.SyncFileRange(int(f.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE) }
