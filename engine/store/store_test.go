package store_test

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

var _ node.Storage = (*store.Store)(nil)

func TestConformance(t *testing.T) {
	storetest.Run(t, func(t *testing.T) func() storetest.Storage {
		fs := vfs.NewMem()
		return func() storetest.Storage { return open(t, fs) }
	})
}

// On a real disk, an operator must be able to see how much space each stream uses.
func TestDiskUsage(t *testing.T) {
	s, err := store.Open(store.Config{Dir: t.TempDir(), MemTableBytes: 64 << 10})
	if err != nil {
		t.Fatal(err)
	}
	defer closeStore(t, s)
	log := storetest.Log{Term: 1}
	if _, err := s.Apply([]replication.Write{{Stream: 3, Entries: (&storetest.Log{Term: 1}).Noise(10, 1000)}}, true); err != nil {
		t.Fatal(err)
	}
	if logged, err := s.DiskUsage(3); err != nil || logged < 10_000 || logged > 11_000 {
		t.Errorf("10 entries of 1000 bytes that are in the log only take %d, %v", logged, err)
	}
	for range 30 { // several memtables' worth, so that most of it is in tables
		p, err := s.Apply([]replication.Write{{Stream: 7, Entries: log.Sized(10, 1000)}}, true)
		if err == nil {
			err = p.Wait()
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if other, err := s.DiskUsage(8); err != nil || other != 0 {
		t.Errorf("a stream that isn't there takes %d bytes, %v", other, err)
	}
	if space := s.CheckSpace(); space.Free == 0 || space.Free > space.Total || space.Reserve == 0 || space != s.Space() {
		t.Errorf("the disk has %+v", space)
	}
	if size := s.Size(); size < 10_000+32<<10 {
		t.Errorf("the entries and the journal take %d bytes", size)
	}
}

// open opens a store with small memtables, so that tests see flushes too.
func open(t *testing.T, fs vfs.FS) *store.Store {
	t.Helper()
	s, err := store.Open(store.Config{Dir: "data", FS: fs, MemTableBytes: 64 << 10}.InTables(isInTables(fs)))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// firstJournal ends the name of the file that a new store writes.
const firstJournal = "0.journal"

// inTables is a disk on which open keeps values in tables, as release 0.2 does.
type inTables struct{ vfs.FS }

func isInTables(fs vfs.FS) bool {
	_, is := fs.(inTables)
	return is
}

func closeStore(t *testing.T, s *store.Store) {
	t.Helper()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}
