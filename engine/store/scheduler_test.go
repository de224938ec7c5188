package store

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/replication"
)

// failingDB always wants to compact, and each compaction fails.
type failingDB struct {
	scheduler *scheduler
	tries     atomic.Int32
}

func (*failingDB) GetAllowedWithoutPermission() int { return 1 }

func (*failingDB) GetWaitingCompaction() (bool, pebble.WaitingCompaction) {
	return true, pebble.WaitingCompaction{}
}

func (db *failingDB) Schedule(h pebble.CompactionGrantHandle) bool {
	if db.tries.Add(1) > 100 { // without pauses, simulated time would never pass
		return false
	}
	db.scheduler.failed()
	go h.Done()
	return true
}

// A compaction that keeps failing must be repeated ever more rarely, and at once when the cause is gone.
func TestFailingCompactionPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s scheduler
		db := &failingDB{scheduler: &s}
		s.Register(1, db)
		defer s.Unregister()
		s.grant()
		<-time.After(10 * time.Minute)
		tries := db.tries.Load()
		if tries < 20 || tries > 30 {
			t.Errorf("%d tries in ten minutes", tries)
		}
		s.resume()
		synctest.Wait()
		if more := db.tries.Load() - tries; more != 1 {
			t.Errorf("%d tries when the pause is ended", more)
		}
		tries = db.tries.Load()
		s.waive(true)
		synctest.Wait()
		if more := db.tries.Load() - tries; more != 1 {
			t.Errorf("%d tries when the pause is waived", more)
		}
	})
}

// The compaction of a damaged table must begin such a pause.
func TestDamagePausesCompactions(t *testing.T) {
	fs := vfs.NewMem()
	s, err := Open(Config{Dir: "data", FS: fs})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for id := range replication.EntryID(2) { // two tables that overlap
		entries := []replication.Entry{{ID: 1 + id}}
		_, err := s.Apply([]replication.Write{{Stream: 1, Entries: entries}, {Stream: 2, Entries: entries}}, false)
		if err := errors.Join(err, s.Checkpoint()); err != nil {
			t.Fatal(err)
		}
	}
	entries := entriesUpTo(1, format.LastEntryID)
	levels, err := s.db.SSTables(pebble.WithKeyRangeFilter(entries.Start, entries.End))
	if err != nil {
		t.Fatal(err)
	}
	file, err := fs.OpenReadWrite(s.files.tablePath(levels[0][1].BackingSSTNum), vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	_, err = file.WriteAt([]byte("damage"), 0)
	if err := errors.Join(err, file.Close()); err != nil {
		t.Fatal(err)
	}
	err = s.db.Compact(context.Background(), entries.Start, entries.End, false)
	s.scheduler.mu.Lock()
	defer s.scheduler.mu.Unlock()
	if !pebble.IsCorruptionError(err) || s.scheduler.pause == 0 {
		t.Errorf("the compaction ends with %v, and the pause is %v", err, s.scheduler.pause)
	}
}
