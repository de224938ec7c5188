package storesim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/walle-log/walle/replication"
)

// Crash implements sim.Storage.
func (s *Storage) Crash(mayLose func(replication.EntryID) bool) (seq uint64, lost []replication.EntryID, err error) {
	if err := s.checkFailed(); err != nil {
		return 0, nil, err
	}
	if err := s.end(); err != nil {
		return 0, nil, err
	}
	if err := s.restart(); err != nil {
		return 0, nil, err
	}
	n, err := s.count()
	if err != nil {
		return 0, nil, err
	}
	if n > s.opened {
		seq = s.last[n-s.opened-1]
	}
	s.survive(n)
	if mayLose != nil {
		lost, err = s.damageTable(mayLose)
	}
	return seq, lost, err
}

// end simulates the end of the process, and leaves on the disk what would survive it.
func (s *Storage) end() error {
	if s.disk.failure() == nil && !s.disk.disarm() && s.rand.IntN(8) == 0 {
		s.stats.Stops.Add(1)
		if err := s.store.Close(); err != nil {
			return fmt.Errorf("close: %w", err)
		}
		s.synced = s.applied
	} else {
		s.stats.Crashes.Add(1)
		if err := s.interrupt(); err != nil {
			return err
		}
		s.disk.die()
		s.store.Close() // this only ends its goroutines: the disk does not change any more
	}
	s.disk = newDisk(s.remains())
	return nil
}

// interrupt chooses what the store is doing when it crashes. Its disk does not change after a failure.
func (s *Storage) interrupt() error {
	switch s.rand.IntN(5) {
	case 0:
	case 1:
		s.disk.fail(nth(1 + s.rand.IntN(30)))
		if s.store.Checkpoint() != nil {
			s.stats.CutCheckpoints.Add(1)
		} else {
			s.synced = s.applied
		}
	case 2:
		s.disk.fail(nth(1 + s.rand.IntN(100)))
		if errors.Is(s.purge(), errorfs.ErrInjected) {
			s.stats.CutPurges.Add(1)
		}
	default: // during a sync: everything is in the file, but not on the disk
		s.disk.fail(func(op errorfs.Op) bool { return isLog(op) && isSync(op) })
		if s.store.SetMeta("last", nil) == nil {
			return errors.New("a sync that failed is reported as done")
		}
	}
	return nil
}

// purge syncs a record between the steps of a purge, so that the journal's current file holds data that a faulty purge
// could overwrite.
func (s *Storage) purge() error {
	ctx, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond) // compactions pause after a failed read
	defer cancel()
	return s.store.Purge(ctx, func(step string, _ uint64) {
		if s.store.SetMeta("last", []byte(step)) == nil {
			s.synced = s.applied
		}
	})
}

// restart opens the store on the remaining files. The disk may fail during that, too. Then
// restart tries again with the files that are left.
func (s *Storage) restart() error {
	if s.rand.IntN(8) == 0 {
		s.disk.fail(nth(1 + s.rand.IntN(60)))
	}
	err := s.open()
	if !s.disk.disarm() {
		return err
	}
	s.stats.FailedOpens.Add(1)
	s.disk.die()
	if err == nil {
		s.store.Close()
	} else if !errors.Is(err, errorfs.ErrInjected) {
		return fmt.Errorf("open, on a disk that fails: %w", err)
	}
	s.disk = newDisk(s.remains())
	return s.open()
}

// count returns how many batches the store holds, judging by the two streams that get an entry with each batch
// (witness.go).
func (s *Storage) count() (int, error) {
	n, err := s.witnesses[0].count(s.store)
	if err != nil {
		return 0, err
	}
	m, err := s.witnesses[1].count(s.store)
	switch {
	case err != nil:
		return 0, err
	case n != m:
		return 0, fmt.Errorf("a part of a batch is there: stream %d is as after %d, stream %d as after %d",
			s.witnesses[0].stream, n, s.witnesses[1].stream, m)
	case n < s.synced || n > s.applied:
		return 0, fmt.Errorf("the store holds what %d batches wrote; synced were %d, applied %d", n, s.synced, s.applied)
	}
	return n, nil
}

// survive makes the simulation continue with only the first n batches, which have survived a crash.
func (s *Storage) survive(n int) {
	s.stats.Kept.Add(uint64(n - s.synced))
	s.stats.Lost.Add(uint64(s.applied - n))
	for i := range s.witnesses {
		s.witnesses[i].crash(n)
	}
	s.applied, s.synced, s.opened, s.last = n, n, n, s.last[:0]
}

// remains returns the disk after a crash: everything that was synced, and a random part of
// the rest.
func (s *Storage) remains() *vfs.MemFS {
	dirs := []string{directory, directory + "/db"}
	if s.rand.IntN(2) == 0 { // here all new names survive
		for _, dir := range dirs {
			syncDir(s.disk.mem, dir)
		}
	}
	least := s.disk.mem.CrashClone(vfs.CrashCloneCfg{})
	most := copyOf(s.disk.mem)
	for _, dir := range dirs {
		names, err := least.List(dir)
		if err != nil {
			continue // the directory does not exist yet
		}
		slices.Sort(names)
		for _, name := range names {
			s.remain(least, most, least.PathJoin(dir, name))
		}
	}
	return least
}

// remain decides how much of a file's unsynced bytes survives.
func (s *Storage) remain(least, most *vfs.MemFS, path string) {
	before, err := least.UnsafeGetFileDataBuffer(path)
	if err != nil {
		return // it is a directory
	}
	after, err := most.UnsafeGetFileDataBuffer(path)
	if err != nil || string(before) == string(after) {
		return // removed, or synced
	}
	how := tear(s.rand.IntN(int(tears)))
	switch how {
	case tearPrefix, tearSectors:
		s.stats.Torn.Add(1)
	case tearGarbage:
		s.stats.Garbled.Add(1)
	}
	rewrite(least, path, how.apply(before, after, s.rand))
}

// copyOf returns a copy of a file system in which everything is synced.
func copyOf(fs *vfs.MemFS) *vfs.MemFS {
	return fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(0, 0))})
}

// tear is a way in which a crash treats the unsynced bytes of a file.
type tear int

const (
	tearNone    tear = iota // all of them survive
	tearAll                 // none survives
	tearPrefix              // a prefix survives
	tearSectors             // some sectors survive
	tearGarbage             // a prefix survives, followed by garbage
	tears
)

const sector = 512

// apply returns what a crash leaves of a file. The parameter before is the file's synced content, and the parameter
// after is its content with the unsynced writes.
func (t tear) apply(before, after []byte, r *rand.Rand) []byte {
	out := slices.Clone(before)
	for len(out) < len(after) {
		out = append(out, 0)
	}
	start := 0
	for start < len(before) && start < len(after) && before[start] == after[start] {
		start++
	}
	end := start
	if n := len(after) - start; n > 0 {
		end += r.IntN(n + 1)
	}
	switch t {
	case tearNone:
		copy(out, after)
	case tearAll:
		return slices.Clone(before)
	case tearPrefix:
		out = append(out[:start], after[start:end]...)
		if end < len(before) {
			out = append(out, before[end:]...)
		}
	case tearSectors:
		for at := start; at < len(after); {
			next := min((at/sector+1)*sector, len(after))
			if r.IntN(2) == 0 {
				copy(out[at:next], after[at:next])
			}
			at = next
		}
	case tearGarbage:
		copy(out[start:], after[start:end])
		for i := end; i < len(after); i++ {
			out[i] = byte(r.Uint32())
		}
	}
	return out
}

// rewrite replaces the content of a file, and syncs it.
func rewrite(fs *vfs.MemFS, path string, content []byte) {
	file, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	must(err)
	_, err = file.Write(content)
	must(err)
	must(file.Sync())
	must(file.Close())
	syncDir(fs, fs.PathDir(path))
}

// syncDir makes the names in a directory durable, if there is one.
func syncDir(fs *vfs.MemFS, dir string) {
	file, err := fs.OpenDir(dir)
	if err != nil {
		return
	}
	must(file.Sync())
	must(file.Close())
}

// must panics on an error; the in-memory file system returns none.
func must(err error) {
	if err != nil {
		panic(err)
	}
}
