package storesim

import (
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
	"github.com/walle-log/walle/replication/sim"
)

const (
	stream    replication.StreamID = 7 // the stream of the world
	directory                      = "data"
)

// Storage is a sim.Storage.
type Storage struct {
	rand  *rand.Rand
	disk  *disk
	store *store.Store
	stats *Stats

	// These fields count batches from the very first one. After a crash, the store must hold the content of the first
	// n batches, for some n between the fields synced and applied.
	applied int
	synced  int
	opened  int      // the count when the store was opened
	last    []uint64 // for each batch since then, the number of the last write to the world's stream

	witnesses [2]witness // streams directly before and after the world's
}

var _ sim.Storage = (*Storage)(nil)

// Open makes a new, empty storage for a node of the world with the given seed, and counts its events in s. It is meant
// to be used as sim.Options.Storage.
func (s *Stats) Open(node replication.NodeID, seed uint64) (sim.Storage, error) {
	n := &Storage{
		rand:      rand.New(rand.NewPCG(seed, uint64(node))),
		disk:      newDisk(vfs.NewCrashableMem()),
		stats:     s,
		witnesses: [2]witness{{stream: stream - 1}, {stream: stream + 1}},
	}
	return n, n.open()
}

// open opens the store on the disk.
func (s *Storage) open() (err error) {
	s.store, err = store.Open(store.Config{
		Dir: directory, FS: s.disk, OnFatal: s.disk.onFatal,
		// Memtables range from very small to large enough for everything that most worlds write.
		MemTableBytes: 16 << 10 << (2 * s.rand.IntN(3)),
		CacheBytes:    64 << 10,
	})
	if err != nil {
		return err
	}
	s.stats.Opens.Add(1)
	return nil
}

// Apply implements sim.Storage. It sometimes syncs the batch at once, although no caller
// waits for it yet.
func (s *Storage) Apply(writes []replication.Write) error {
	batch := make([]replication.Write, 0, len(writes)+len(s.witnesses))
	batch = append(batch, s.witnesses[0].next())
	batch = append(batch, writes...)
	batch = append(batch, s.witnesses[1].next())
	s.applied++
	s.last = append(s.last, writes[len(writes)-1].Seq)
	s.stats.Batches.Add(1)

	sync := !writes[len(writes)-1].Lazy && s.rand.IntN(3) == 0
	err := s.apply(batch, sync)
	return errors.Join(err, s.disk.failure())
}

// apply applies a batch and, if sync is true, waits until the batch is durable.
func (s *Storage) apply(batch []replication.Write, sync bool) error {
	p, err := s.store.Apply(batch, sync)
	if err != nil || !sync {
		return err
	}
	if err := p.Wait(); err != nil {
		return err
	}
	s.synced = s.applied
	return nil
}

// Sync implements sim.Storage.
func (s *Storage) Sync() error {
	s.stats.Syncs.Add(1)
	return s.apply(nil, true)
}

// Load implements sim.Storage.
func (s *Storage) Load() (replication.Loaded, bool, error) { return s.store.Load(stream) }

// Read implements sim.Storage.
func (s *Storage) Read(r replication.Read) replication.ReadDone { return s.store.Read(r) }

// Stored implements sim.Storage.
func (s *Storage) Stored() ([]replication.Entry, error) { return readable(s.store, stream) }

// Break implements sim.Storage: it makes one write of the journal, a table or the manifest fail, or one read of a
// table.
func (s *Storage) Break() {
	s.stats.Breaks.Add(1)
	s.disk.fail(faults[s.rand.IntN(len(faults))])
}

// Repair implements sim.Storage.
func (s *Storage) Repair() bool {
	s.disk.fail(nil)
	return s.disk.failure() == nil
}

// Close implements sim.Storage. A store that has not failed closes without an
// error.
func (s *Storage) Close() error {
	if s.store == nil { // the store could not be opened
		return nil
	}
	err := s.store.Close()
	if s.disk.failure() != nil || s.disk.hit() {
		return nil
	}
	return err
}

// checkFailed checks a store whose disk has failed: it must report the injected error, and
// refuse further writes.
func (s *Storage) checkFailed() error {
	fatal := s.disk.failure()
	if fatal == nil {
		return nil
	}
	s.stats.Failures.Add(1)
	if !errors.Is(fatal, errorfs.ErrInjected) {
		return fmt.Errorf("the store failed by itself: %w", fatal)
	}
	if _, err := s.store.Apply(nil, true); !errors.Is(err, errorfs.ErrInjected) {
		return fmt.Errorf("the store goes on (%w) after it failed with: %w", err, fatal)
	}
	return nil
}

// readable returns copies of all entries of a stream that can be read.
func readable(s node.Storage, stream replication.StreamID) (entries []replication.Entry, err error) {
	for from := replication.EntryID(0); ; {
		more, err := scan(s, stream, from, 1<<64-1)
		entries = append(entries, more...)
		var damage *store.CorruptError
		if !errors.As(err, &damage) {
			return entries, err
		}
		if damage.Stream != stream || damage.Entry < from || damage.Entry == 0 {
			return entries, fmt.Errorf("a scan of stream %d from %d ends with %w", stream, from, err)
		}
		from = damage.Entry + 1
	}
}

// scan returns copies of the entries from..to, up to the first that can't be read.
func scan(s node.Storage, stream replication.StreamID, from, to replication.EntryID) (entries []replication.Entry, err error) {
	scan := s.Scan(node.ScanRequest{Stream: stream, From: from, To: to})
	for scan.Next() {
		e := *scan.Entry()
		e.Data = append([]byte(nil), e.Data...)
		entries = append(entries, e)
	}
	err = scan.Err()
	return entries, errors.Join(err, scan.Close())
}
