package instance

import (
	"errors"
	"io"
	"os"
	"syscall"
)

// spoolBurst is how much a spool writes before it syncs, so that no commit waits behind more, and checks the free space.
const spoolBurst = 4 << 20

var errSpoolFull = errors.New("PostgreSQL may need the rest of the disk")

// Spool is a temporary file beside the data directory. It has no name, so a crash leaves nothing. It gives up its content
// when the disk has lost half of the free space that it had at first, or after any error.
type Spool struct {
	file     *os.File
	err      error // why it has given up
	reserve  int64
	unsynced int
}

// NewSpool returns an empty spool.
func (in *Instance) NewSpool() *Spool {
	s := new(Spool)
	if s.file, s.err = os.CreateTemp(in.private, "spool"); s.err == nil {
		s.reserve, s.err = max(s.free()/2, 64*spoolBurst), os.Remove(s.file.Name())
	}
	return s
}

func (s *Spool) free() int64 {
	var disk syscall.Statfs_t
	_ = syscall.Fstatfs(int(s.file.Fd()), &disk) // then nothing counts as free
	return int64(disk.Bavail) * int64(disk.Bsize)
}

// Add appends data, unless the spool has given up.
func (s *Spool) Add(data []byte) {
	if s.err != nil {
		return
	}
	if s.err = s.write(data); s.err != nil {
		s.Close()
	}
}

func (s *Spool) write(data []byte) error {
	if s.unsynced == 0 && s.free() < s.reserve {
		return errSpoolFull
	}
	n, err := s.file.Write(data)
	s.unsynced += n
	if err != nil || s.unsynced < spoolBurst {
		return err
	}
	s.unsynced = 0
	return s.file.Sync()
}

// Content returns all that was added, unless the spool has given up.
func (s *Spool) Content() (_ io.Reader, ok bool) {
	if s.err != nil || s.file.Sync() != nil {
		return nil, false
	}
	_, err := s.file.Seek(0, io.SeekStart)
	return s.file, err == nil
}

// Close frees the space.
func (s *Spool) Close() { _ = s.file.Close() }
