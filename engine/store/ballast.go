package store

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/replication/node"
)

// ballastName is a file that only takes up space. When the disk is full it is deleted, and
// it is written again when there is enough space. The reserve should prevent that, but
// other programs write to the disk, too.
const ballastName = "BALLAST"

// maxWorkingSpace limits the part of the ballast that is for the small writes and compactions after a start.
const maxWorkingSpace = 64 << 20

// ballastSize is enough to flush the largest backlog (S5), and then to trim.
func ballastSize(c *Config, reserve uint64) uint64 {
	return uint64(c.maxBacklog()) + min(maxWorkingSpace, reserve/4)
}

// dropBallastAtStart frees space for the replay of the journal.
func (s *Store) dropBallastAtStart() error {
	usage, err := s.config.FS.GetDiskUsage(s.config.Dir)
	if err != nil || usage.AvailBytes >= s.space.ballastBytes {
		return nil
	}
	return s.dropBallast(usage.AvailBytes)
}

// dropBallast deletes the ballast file, if there is one.
func (s *Store) dropBallast(free uint64) error {
	name := s.dir.file(ballastName)
	info, err := s.config.FS.Stat(name)
	if err != nil {
		return nil
	}
	s.space.ballast = false
	if err := s.config.FS.Remove(name); err != nil {
		return fmt.Errorf("remove ballast: %w", err)
	}
	s.config.Logger.Warn("the disk is full: deleted the ballast file", "dir", s.config.Dir, "free_bytes", free, "ballast_bytes", info.Size())
	return nil
}

// refillBallast writes the ballast file if it is missing and there is space for it. If
// that fails, as on a file system that cannot allocate blocks in advance, it is not tried
// again until the next start.
func (s *Store) refillBallast(now node.Space) {
	size := s.space.ballastBytes
	if s.space.ballast || now.Free < now.Reserve+now.Reserve/8+size {
		return
	}
	s.space.ballast = true
	name := s.dir.file(ballastName)
	if info, err := s.config.FS.Stat(name); err == nil && uint64(info.Size()) == size {
		return
	}
	if err := writeBallast(s.config.FS, name, size); err != nil {
		s.config.Logger.Warn("cannot write the ballast file", "error", errors.Join(err, s.config.FS.Remove(name)))
	}
}

// writeBallast makes a file whose blocks are allocated. Writing its last byte sets its
// size.
func writeBallast(fs vfs.FS, name string, size uint64) error {
	file, err := fs.Create(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	err = file.Preallocate(0, int64(size))
	if err == nil {
		_, err = file.WriteAt([]byte{0}, int64(size)-1)
	}
	if err == nil {
		err = file.Sync()
	}
	return errors.Join(err, file.Close())
}
