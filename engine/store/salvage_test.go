package store_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// scanned returns the readable entries of a stream, and the lowest unreadable one.
func scanned(t *testing.T, s *store.Store, stream replication.StreamID, tail replication.EntryID) (good []replication.Entry, bad []replication.EntryID) {
	t.Helper()
	for from := replication.EntryID(1); from <= tail; {
		scan := s.Scan(node.ScanRequest{Stream: stream, From: from, To: tail})
		for scan.Next() {
			good = append(good, *scan.Entry())
			from = scan.Entry().ID + 1
		}
		err := scan.Err()
		if err := scan.Close(); err != nil {
			t.Fatal(err)
		}
		if err == nil {
			break
		}
		bad = append(bad, from)
		from++
	}
	return good, bad
}

// includes reports whether entries contains all of some. It may contain more: directly
// behind a damaged block Pebble may report a readable key as one of the block.
func includes(entries, some []replication.Entry) bool {
	ids := make(map[replication.EntryID]bool)
	for i := range entries {
		ids[entries[i].ID] = true
	}
	return !slices.ContainsFunc(some, func(e replication.Entry) bool { return !ids[e.ID] })
}

// An entry in a damaged block must be readable after it has been fetched and written
// again. No entry that was readable before may be lost by that, and the damaged file must
// be kept for people to examine.
func TestDamagedTableIsReplaced(t *testing.T) {
	fs := flushedOn(t, inTables{vfs.NewMem()})
	damageTable(t, fs)
	s, err := store.Open(store.Config{Dir: "data", FS: fs, ReadOnly: true}) // otherwise the scan replaces the table
	if err != nil {
		t.Fatal(err)
	}
	before, bad := scanned(t, s, 1, 2000)
	closeStore(t, s)
	s = open(t, fs)
	scanned(t, s, 1, 2000)
	if len(bad) == 0 || len(before)+len(bad) != 2000 {
		t.Fatalf("%d entries can be read, %d not", len(before), len(bad))
	}
	after, err := storetest.Collect(s.Scan(node.ScanRequest{Stream: 1, To: 2000}))
	if err != nil || !includes(after, before) {
		t.Fatalf("%v can be read after the table is replaced, %v before: %v", storetest.Ranges(after), storetest.Ranges(before), err)
	}
	// If the damaged block was the first of its table, it has also hidden intact entries below it.
	bad = slices.DeleteFunc(bad, func(id replication.EntryID) bool { return includes(after, []replication.Entry{{ID: id}}) })
	if len(bad) == 0 {
		t.Fatal("no entry is lost")
	}
	if d := s.Read(replication.Read{Stream: 1, From: 1, To: bad[0], MaxBytes: 1 << 20}); d.Bad != bad[0] {
		t.Errorf("the read of a lost entry names %d, want %d: %v", d.Bad, bad[0], d.Err)
	}
	log := storetest.Log{Term: 1}
	all := log.Marked(2000, 1000)
	for _, id := range bad {
		if _, err := s.Apply([]replication.Write{{Stream: 1, Entries: all[id-1 : id]}}, false); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 { // and after a restart
		list, err := storetest.Collect(s.Scan(node.ScanRequest{Stream: 1, To: 2000}))
		if err == nil {
			err = replication.CheckRun(replication.Position{}, list)
		}
		if err != nil || len(list) != 2000 {
			t.Fatalf("%d entries after they were written again: %v", len(list), err)
		}
		closeStore(t, s)
		s = open(t, fs)
	}
	closeStore(t, s)
	if kept, err := fs.List("data/damaged"); err != nil || len(kept) != 1 {
		t.Errorf("%v are kept of the damaged files: %v", kept, err)
	}
}

// If the last entry of a stream is lost with a damaged block, its replica must not come back
// with a shorter log than it has acknowledged. It may come back once it has written more, since
// it runs and knows its end. The entry in between is fetched like any damaged one.
func TestDamagedEnd(t *testing.T) {
	fs := inTables{vfs.NewMem()}
	s := open(t, fs)
	log := storetest.Log{Term: 1}
	write := func(entries []replication.Entry, stream replication.StreamID) {
		t.Helper()
		if _, err := s.Apply([]replication.Write{{Stream: stream, State: &replication.State{First: 1}, Entries: entries}}, false); err != nil {
			t.Fatal(err)
		}
	}
	for range 1999 {
		write(log.Marked(1, 1000), 1)
	}
	last := log.Marked(1, 1000)
	write(last, 1)
	check(t, s.Checkpoint())
	closeStore(t, s)
	if err := storetest.Damage(fs, "data", last[0].Data[:storetest.MarkBytes]); err != nil {
		t.Fatal(err)
	}
	s = open(t, fs)
	defer func() { closeStore(t, s) }()
	for range 2 {
		if err := s.Read(replication.Read{Stream: 1, From: 2000, To: 2000, MaxBytes: 1 << 20}).Err; !errors.Is(err, node.ErrDamaged) {
			t.Fatalf("the last entry is damaged, and the read says %v", err)
		}
		if l, ok, err := s.Load(1); ok || !errors.Is(err, node.ErrDamaged) {
			t.Fatalf("the end of the log is lost, and the load says %v, %v", l.Tail, err)
		}
		write((&storetest.Log{Term: 1}).Next(1), 3) // any write replaces the table
		if kept, err := fs.List("data/damaged"); err != nil || len(kept) != 1 {
			t.Fatalf("%v are replaced: %v", kept, err)
		}
		closeStore(t, s)
		s = open(t, fs)
	}
	write(log.Marked(1, 1000), 1)
	write(last, 1)
	good, bad := scanned(t, s, 1, 2001)
	if len(bad) != 0 || good[len(good)-1].ID != 2001 || len(good) < 1800 {
		t.Fatalf("%d entries can be read, %v not", len(good), bad)
	}
}

// A stream may have few entries behind its damaged block, fewer than the first jump over
// it skips. Its table must be replaced even then. Otherwise its damaged entries would be
// fetched again and again until the next append.
func TestDamageNearTheEnd(t *testing.T) {
	fs := inTables{vfs.NewMem()}
	s := open(t, fs)
	log := storetest.Log{Term: 1}
	var all []replication.Entry
	for range 100 {
		one := log.Marked(1, 400) // all entries fit into one table
		all = append(all, one...)
		if _, err := s.Apply([]replication.Write{{Stream: 1, Entries: one}}, false); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := s.Apply([]replication.Write{{Stream: 2, Entries: (&storetest.Log{Term: 1}).Marked(1, 400)}}, false); err != nil {
		t.Fatal(err)
	}
	check(t, s.Checkpoint())
	closeStore(t, s)
	if err := storetest.Damage(fs, "data", all[19].Data[:storetest.MarkBytes]); err != nil {
		t.Fatal(err)
	}
	s = open(t, fs)
	defer closeStore(t, s)
	before, bad := scanned(t, s, 1, 100)
	if len(bad) == 0 {
		t.Fatal("nothing is damaged")
	}
	if _, err := s.Apply(nil, false); err != nil {
		t.Fatal(err)
	}
	if after, bad := scanned(t, s, 1, 100); len(bad) != 0 || !includes(after, before) {
		t.Fatalf("%v can be read after the table is replaced, %v before, and %v not", storetest.Ranges(after), storetest.Ranges(before), bad)
	}
}

// The last entry of a stream must be found even if the block before it is damaged: going
// back from the end, Pebble reads that block, too.
func TestLastBehindDamage(t *testing.T) {
	fs := vfs.NewMem()
	s := open(t, fs)
	log := storetest.Log{Term: 1}
	var all []replication.Entry
	for range 3 { // the first two share a block
		together := log.Marked(30, 400)
		all = append(all, together...)
		if _, err := s.Apply([]replication.Write{{Stream: 1, State: &replication.State{First: 1}, Entries: together}}, false); err != nil {
			t.Fatal(err)
		}
	}
	check(t, s.Checkpoint())
	closeStore(t, s)
	if err := storetest.Damage(fs, "data", all[40].Data[:storetest.MarkBytes]); err != nil {
		t.Fatal(err)
	}
	s = open(t, fs)
	defer closeStore(t, s)
	if _, bad := scanned(t, s, 1, 90); len(bad) == 0 {
		t.Fatal("nothing is damaged")
	}
	if l, ok, err := s.Load(1); !ok || err != nil || l.Tail == nil || l.Tail.ID != 90 || l.Tail.Check() != nil {
		t.Fatalf("the log ends with %v: %v", l.Tail, err)
	}
}
