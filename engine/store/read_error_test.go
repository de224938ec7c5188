package store_test

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// An I/O error in the middle of a run says nothing about the entry there. If it passed for damage, the replica would give
// up an intact entry.
func TestReadErrorIsNoDamage(t *testing.T) {
	disk, log := vfs.NewMem(), storetest.Log{Term: 1}
	writeTable(t, disk, replication.Write{Stream: 1, State: inTerms(1), Entries: log.Marked(100, 4000)})
	var failing atomic.Bool
	s, err := store.Open(store.Config{Dir: "data", FS: errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileReadAt && failing.Load() {
			return errorfs.ErrInjected
		}
		return nil
	}))})
	check(t, err)
	defer closeStore(t, s)
	_, _, err = s.Load(1) // the state and the last entries are cached now
	check(t, err)
	all := replication.Read{Stream: 1, From: 1, To: 100, MaxBytes: 1 << 20}
	failing.Store(true)
	if done := s.Read(all); done.Bad != 0 || done.Err == nil || errors.Is(done.Err, node.ErrDamaged) {
		t.Errorf("entry %d is reported as damaged, with the error %v", done.Bad, done.Err)
	}
	failing.Store(false)
	if done := s.Read(all); len(done.Entries) != 100 {
		t.Errorf("the next read returns %d entries, %v", len(done.Entries), done.Err)
	}
}

// A table that can be neither opened nor replaced must not keep a processor busy.
func TestUnopenableTableIsRetriedSlowly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		writeTable(t, disk, replication.Write{Stream: 1, State: inTerms(1), Entries: (&storetest.Log{Term: 1}).Next(5)})
		path, content := newestFile(t, disk, ".sst")
		content[len(content)-1] ^= 1
		overwrite(t, disk, path, content)
		const tooMany = 100
		var opens atomic.Int64
		s := open(t, errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpOpen && op.Path == path && opens.Add(1) > tooMany {
				time.Sleep(time.Second) // lets the simulated time pass
			}
			return nil
		})))
		defer closeStore(t, s)
		<-time.After(5 * time.Second) // without a read or a write, the table is not replaced
		if n := opens.Load(); n < 5 || n > tooMany {
			t.Errorf("the table was opened %d times in five seconds", n)
		}
	})
}
