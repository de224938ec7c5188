package store_test

import (
	"errors"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
	"github.com/walle-log/walle/tools/longtest"
)

// writeSoon writes, and fails the test if that hangs.
func writeSoon(t *testing.T, s *store.Store, w replication.Write) {
	t.Helper()
	done := make(chan error, 1)
	go func() {
		_, err := s.Apply([]replication.Write{w}, false)
		done <- err
	}()
	select {
	case err := <-done:
		if err != nil {
			t.Fatal(err)
		}
	case <-time.After(20 * time.Second):
		t.Fatalf("a write hangs:\n%s", s.Metrics())
	}
}

// Damage to the states of some streams must not stop the writes of all others. None of the
// streams may be forgotten, not even one that has nothing but its state, until it is dropped.
func TestWritesGoOnBesideDamagedState_Slow(t *testing.T) {
	longtest.Slow(t)
	fs := vfs.NewMem()
	s := open(t, fs)
	holder := func(id replication.StreamID) string {
		var b [64]byte
		rand.NewChaCha8([32]byte{byte(id), byte(id >> 8)}).Read(b[:])
		return string(b[:])
	}
	const streams = 1000
	for id := replication.StreamID(1); id <= streams; id++ {
		writeSoon(t, s, replication.Write{Stream: id, State: &replication.State{First: 1, Holder: replication.Holder(holder(id))}})
	}
	check(t, s.Checkpoint())
	closeStore(t, s)
	if err := storetest.Damage(fs, "data", []byte(holder(500)[:32])); err != nil {
		t.Fatal(err)
	}
	s = open(t, fs)
	log := storetest.Log{Term: 1}
	for n := range 200 { // each fills a memtable
		for range 7 {
			writeSoon(t, s, replication.Write{Stream: 2000, State: &replication.State{First: 1}, Entries: log.Noise(1, 10_000)})
		}
		writeSoon(t, s, replication.Write{Stream: replication.StreamID(1 + n), State: &replication.State{First: 1, Promised: replication.Term(n)}})
		writeSoon(t, s, replication.Write{Stream: replication.StreamID(601 + n), State: &replication.State{First: 1, Promised: replication.Term(n)}})
	}
	closeStore(t, s)
	s = open(t, fs)
	defer closeStore(t, s)
	lost := 0
	for id := replication.StreamID(1); id <= streams; id++ {
		_, ok, err := s.Load(id)
		if !ok && !errors.Is(err, node.ErrDamaged) {
			t.Fatalf("stream %d is forgotten: %v", id, err)
		}
		if ok {
			continue
		}
		lost++
		if err := s.Drop(id); err != nil {
			t.Fatal(err)
		}
		if _, ok, err := s.Load(id); ok || err != nil {
			t.Fatalf("stream %d was dropped: %v, %v", id, ok, err)
		}
	}
	if lost == 0 || lost > streams/2 {
		t.Errorf("%d states are lost with one block", lost)
	}
	if ids, err := s.Streams(); err != nil || len(ids) != streams+1-lost {
		t.Errorf("%d streams are listed, %d are lost: %v", len(ids), lost, err)
	}
}

// Nor must damage to a block with the last entries of many streams.
func TestWritesGoOnBesideDamagedEnds(t *testing.T) {
	fs := vfs.NewMem()
	s := open(t, fs)
	const streams = 100
	var logs [streams + 1]storetest.Log
	for id := range replication.StreamID(streams + 1) {
		logs[id].Term = 1
		writeSoon(t, s, replication.Write{Stream: id, State: &replication.State{First: 1}, Entries: logs[id].Marked(1, 100)})
	}
	check(t, s.Checkpoint())
	closeStore(t, s)
	victim := (&storetest.Log{Term: 1}).Marked(1, 100)[0].Data[:storetest.MarkBytes]
	if err := storetest.Damage(fs, "data", victim); err != nil {
		t.Fatal(err)
	}
	s = open(t, fs)
	for n := range 6000 { // streams 51 to 100 have no writes
		id := replication.StreamID(n % 51)
		writeSoon(t, s, replication.Write{Stream: id, Entries: logs[id].Marked(1, 1000)})
	}
	closeStore(t, s)
	s = open(t, fs)
	defer closeStore(t, s)
	for id := range replication.StreamID(streams + 1) {
		l, ok, err := s.Load(id)
		if ok && l.Tail.Position() != logs[id].Prev || !ok && !errors.Is(err, node.ErrDamaged) {
			t.Fatalf("stream %d ended at %v, and is loaded with %v: %v", id, logs[id].Prev, l.Tail, err)
		}
	}
}

// If a damaged table cannot be replaced, the node must end with an error that says so, before
// its writes hang.
func TestDamagedTableThatStays_Slow(t *testing.T) {
	longtest.Slow(t)
	fs := inTables{vfs.NewMem()}
	s := open(t, fs)
	var logs [10]storetest.Log
	for id := range logs {
		logs[id].Term = 1
		writeSoon(t, s, replication.Write{Stream: replication.StreamID(id), State: &replication.State{First: 1}, Entries: logs[id].Marked(1, 100)})
	}
	check(t, s.Checkpoint())
	closeStore(t, s)
	victim := (&storetest.Log{Term: 1}).Marked(1, 100)[0].Data[:storetest.MarkBytes]
	if err := storetest.Damage(fs, "data", victim); err != nil {
		t.Fatal(err)
	}
	file, err := fs.Create("data/damaged", vfs.WriteCategoryUnspecified) // so the damaged file cannot be kept there
	if err == nil {
		err = file.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
	fatal := make(chan error, 1)
	s, err = store.Open(store.Config{Dir: "data", FS: fs, MemTableBytes: 64 << 10, OnFatal: func(err error) { fatal <- err }})
	if err != nil {
		t.Fatal(err)
	}
	for n := range 10_000 {
		id := n % len(logs)
		if _, err = s.Apply([]replication.Write{{Stream: replication.StreamID(id), Entries: logs[id].Marked(1, 10_000)}}, false); err != nil {
			break
		}
	}
	if err == nil || !strings.Contains(err.Error(), ".sst cannot be replaced") || err != <-fatal {
		t.Errorf("the writes ended with %v", err)
	}
	if closed := s.Close(); !errors.Is(closed, err) {
		t.Errorf("closed with %v", closed)
	}
}

// A crash at any moment of the replacement must not let a replica be forgotten, nor come back
// with an older state or a shorter log.
func TestCrashWhileDamagedTableIsReplaced_Slow(t *testing.T) {
	longtest.Slow(t)
	if testing.Short() {
		t.Skip("opens hundreds of stores")
	}
	t.Run("states", func(t *testing.T) { crashWhileReplaced(t, holderOf(5)) })
	t.Run("ends", func(t *testing.T) {
		second := (&storetest.Log{Term: 1}).Marked(2, 100)[1]
		crashWhileReplaced(t, string(second.Data[:storetest.MarkBytes]))
	})
}

// holderOf returns a holder that a table stores uncompressed.
func holderOf(id replication.StreamID) string {
	log := storetest.Log{Prev: replication.Position{ID: 1000 + replication.EntryID(id)}}
	return string(log.Marked(1, 100)[0].Data[:storetest.MarkBytes])
}

// crashWhileReplaced damages the table with victim, and crashes before each change of the disk
// from then on.
func crashWhileReplaced(t *testing.T, victim string) {
	fs := vfs.NewCrashableMem()
	s := open(t, fs)
	const streams = 10
	var logs [streams + 1]storetest.Log
	for id := replication.StreamID(1); id <= streams; id++ {
		logs[id].Term = 1
		writeSoon(t, s, replication.Write{Stream: id, State: &replication.State{First: 1, Holder: replication.Holder(holderOf(id))}, Entries: logs[id].Marked(2, 100), Commit: 2})
	}
	check(t, s.Checkpoint())
	closeStore(t, s)
	if err := storetest.Damage(fs, "data", []byte(victim)); err != nil {
		t.Fatal(err)
	}
	dir, err := fs.OpenDir("data/db")
	if err == nil {
		err = errors.Join(dir.Sync(), dir.Close())
	}
	if err != nil {
		t.Fatal(err)
	}

	rng := rand.New(rand.NewPCG(1, 1))
	var mu sync.Mutex // guards rng and left
	var left []*vfs.MemFS
	s = open(t, storetest.Inject(fs, func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			mu.Lock()
			defer mu.Unlock()
			// All unsynced changes or none: a real disk does not lose the name of one file and keep that of a later one.
			left = append(left, fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100 * rng.IntN(2), RNG: rng}))
		}
		return nil
	}))
	check := func(s *store.Store) (lost int) {
		t.Helper()
		for id := replication.StreamID(1); id <= streams; id++ {
			l, ok, err := s.Load(id)
			if !ok && !errors.Is(err, node.ErrDamaged) {
				t.Fatalf("stream %d is forgotten: %v", id, err)
			}
			if !ok {
				lost++
			} else if string(l.State.Holder) != holderOf(id) || l.Commit != 2 || l.Tail.Position() != logs[id].Prev {
				t.Fatalf("stream %d is loaded with %+v", id, l)
			}
		}
		return lost
	}
	if lost := check(s); lost == 0 {
		t.Fatal("nothing is damaged")
	}
	for range 3 {
		writeSoon(t, s, replication.Write{Stream: 77, State: &replication.State{First: 1}})
	}
	closeStore(t, s)
	if kept, err := fs.List("data/damaged"); err != nil || len(kept) != 1 {
		t.Fatalf("%v are replaced: %v", kept, err)
	}
	for _, fs := range left {
		s := open(t, fs)
		check(s)
		writeSoon(t, s, replication.Write{Stream: 77, State: &replication.State{First: 1}})
		check(s)
		closeStore(t, s)
	}
	t.Logf("%d crashes", len(left))
}

// Each read of a damaged block is slow. One that has the ends of many streams must not be read for each of them.
func TestDamagedEndsAreReadOnce(t *testing.T) {
	const streams = 100
	disk := vfs.NewMem()
	writes := make([]replication.Write, streams)
	for i := range writes {
		log := storetest.Log{Term: replication.Term(i + 1)}
		writes[i] = replication.Write{Stream: replication.StreamID(i + 1), State: inTerms(1), Entries: log.Marked(1, 40)}
	}
	writeTable(t, disk, writes...)
	damageEntry(t, disk, writes[0].Entries[0])
	var reads atomic.Int64
	counted := errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileReadAt && strings.HasSuffix(op.Path, ".sst") {
			reads.Add(1)
		}
		return nil
	}))
	s, err := store.Open(store.Config{Dir: "data", FS: counted})
	check(t, err)
	defer closeStore(t, s)
	if _, _, err := s.Load(1); !errors.Is(err, node.ErrDamaged) {
		t.Errorf("a replica without its end is loaded: %v", err)
	}
	if reads.Load() > streams {
		t.Errorf("%d reads of tables", reads.Load())
	}
}
