package store_test

import (
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// writeTable makes writes that end up in a table of their own.
func writeTable(t *testing.T, fs vfs.FS, writes ...replication.Write) {
	t.Helper()
	for _, writes := range [][]replication.Write{writes, nil} { // the second start flushes them
		s, err := store.Open(store.Config{Dir: "data", FS: fs}.InTables(isInTables(fs)))
		if err == nil {
			_, err = s.Apply(writes, false)
		}
		if err != nil {
			t.Fatal(err)
		}
		closeStore(t, s)
	}
}

// inTerms returns a state whose terms 1, 2, … begin with these entries.
func inTerms(starts ...replication.EntryID) *replication.State {
	st := &replication.State{First: 1}
	for i, start := range starts {
		st.History = append(st.History, replication.Segment{Term: replication.Term(i + 1), Start: start})
	}
	return st
}

// damageEntry damages the block with the key of an entry.
func damageEntry(t *testing.T, fs vfs.FS, e replication.Entry) {
	t.Helper()
	damage := storetest.DamageKey
	if isInTables(fs) {
		damage = storetest.Damage
	}
	if err := damage(fs, "data", e.Data[:storetest.MarkBytes]); err != nil {
		t.Fatal(err)
	}
}

// inBothLayouts runs a test on a new disk with values in blob files, and on one with values in tables.
func inBothLayouts(t *testing.T, test func(t *testing.T, fs vfs.FS)) {
	t.Run("blob files", func(t *testing.T) { test(t, vfs.NewMem()) })
	t.Run("tables", func(t *testing.T) { test(t, inTables{vfs.NewMem()}) })
}

// upToDamage returns a stream's entries, without their data, up to the first one that cannot be read.
func upToDamage(s *store.Store, stream replication.StreamID) (entries []replication.Entry, err error) {
	scan := s.Scan(node.ScanRequest{Stream: stream, From: 1, To: storetest.AllEntries, NoData: true})
	for scan.Next() {
		entries = append(entries, *scan.Entry())
	}
	return entries, errors.Join(scan.Err(), scan.Close())
}

// wantEntries fails unless these entries of a stream can be read, up to any damage.
func wantEntries(t *testing.T, s *store.Store, stream replication.StreamID, want string) {
	t.Helper()
	got, err := upToDamage(s, stream)
	if storetest.Ranges(got) != want {
		t.Errorf("stream %d has %s, want %s: %v", stream, storetest.Ranges(got), want, err)
	}
}

// damageAround fills a disk with 100 entries each of streams 1, 5 and 9 in an intact table, and entry 101 of
// streams 1 and 9 in one damaged block of a newer table.
func damageAround(t *testing.T, fs vfs.FS) {
	t.Helper()
	log := storetest.Log{Term: 1}
	old, newest := log.Sized(100, 1000), log.Marked(1, 100)
	var first []replication.Write
	for _, id := range []replication.StreamID{1, 5, 9} {
		first = append(first, replication.Write{Stream: id, State: inTerms(1), Entries: old})
	}
	writeTable(t, fs, first...)
	writeTable(t, fs, replication.Write{Stream: 1, Entries: newest}, replication.Write{Stream: 9, Entries: newest})
	damageEntry(t, fs, newest[0])
}

// A damaged block must take no entries along that lie in other files, whichever call meets it first. A stream that
// had nothing in the block goes on; the others have lost their ends, and must say so.
func TestIntactFilesOutliveDamage(t *testing.T) {
	for name, meet := range map[string]func(*store.Store) error{
		"load": func(s *store.Store) error {
			_, _, err := s.Load(5)
			return err
		},
		"read": func(s *store.Store) error {
			return s.Read(replication.Read{Stream: 5, From: 1, To: 100, MaxBytes: 1 << 20}).Err
		},
		"scan": func(s *store.Store) error {
			_, err := storetest.Collect(s.Scan(node.ScanRequest{Stream: 5, From: 1, To: 100}))
			return err
		},
		"write into a pack": func(s *store.Store) error {
			again := (&storetest.Log{Term: 1}).Sized(100, 1000)[49:]
			_, err := s.Apply([]replication.Write{{Stream: 5, Truncate: true, Above: 49, State: inTerms(1), Entries: again}}, false)
			return err
		},
	} {
		test := func(t *testing.T, fs vfs.FS) {
			damageAround(t, fs)
			s := open(t, fs)
			if err := meet(s); err != nil {
				t.Error(err)
			}
			writeSoon(t, s, replication.Write{Stream: 77, State: inTerms()})
			closeStore(t, s)
			s = open(t, fs)
			defer closeStore(t, s)
			for _, id := range []replication.StreamID{1, 5, 9} {
				wantEntries(t, s, id, "1-100")
				if _, _, err := s.Load(id); errors.Is(err, node.ErrDamaged) != (id != 5) {
					t.Errorf("stream %d is loaded with %v", id, err)
				}
			}
		}
		t.Run(name, func(t *testing.T) { inBothLayouts(t, test) })
	}
}

// withForgottenTerms returns 100 entries in two terms, and a state that knows only the second one.
func withForgottenTerms(config replication.Configuration) (*storetest.Log, replication.Write) {
	log := &storetest.Log{Term: 1}
	entries := log.Sized(50, 1000)
	log.Term = 2
	st := inTerms(1, 51)
	st.Config, st.History = config, st.History[1:]
	return log, replication.Write{State: st, Entries: append(entries, log.Sized(50, 1000)...), Commit: 100}
}

// A history that has forgotten an entry's term cannot confirm it. Damage in a newer table must not cost that entry,
// because there may be no other copy: the stream was restored with one replica, or moved to one.
func TestEntriesWithForgottenTerms(t *testing.T) {
	inBothLayouts(t, func(t *testing.T, fs vfs.FS) {
		var first, second []replication.Write
		var newest []replication.Entry
		for i, config := range []replication.Configuration{
			{Number: 1, Members: []replication.NodeID{1}}, // only begins the damaged block
			{Number: 1, Members: []replication.NodeID{1}},
			{Number: 3, Members: []replication.NodeID{1}},
			{Number: 1, Members: []replication.NodeID{1, 2, 3}},
		} {
			log, w := withForgottenTerms(config)
			w.Stream = replication.StreamID(i + 1)
			if newest == nil {
				newest = log.Marked(1, 100)
			}
			first, second = append(first, w), append(second, replication.Write{Stream: w.Stream, Entries: newest})
		}
		writeTable(t, fs, first...)
		writeTable(t, fs, second...)
		damageEntry(t, fs, newest[0])
		s := open(t, fs)
		defer closeStore(t, s)
		if _, _, err := s.Load(2); !errors.Is(err, node.ErrDamaged) {
			t.Fatal("the damage is not found:", err)
		}
		writeSoon(t, s, replication.Write{Stream: 77, State: inTerms()})
		for _, w := range first {
			wantEntries(t, s, w.Stream, "1-100")
		}
	})
}

// Deletions at both ends of a log must not put the packs between them in doubt. The first pack ends at entry 31.
func TestForgottenTermsBetweenTrimAndTruncation(t *testing.T) {
	fs := vfs.NewMem()
	log, w := withForgottenTerms(replication.Configuration{Number: 3, Members: []replication.NodeID{1}})
	w.Stream = 1
	fork := *log
	writeTable(t, fs, w, replication.Write{Stream: 1, Entries: log.Next(1)})
	st, replacing := *w.State, fork.Marked(1, 100)
	st.First, st.Base = 5, w.Entries[3].Position()
	writeTable(t, fs, replication.Write{Stream: 1, State: &st, Below: 5, Truncate: true, Above: 100, Entries: replacing})
	damageEntry(t, fs, replacing[0])
	s := open(t, fs)
	defer closeStore(t, s)
	if read := s.Read(replication.Read{Stream: 1, From: 32, To: 100, MaxBytes: 1 << 20}); storetest.Ranges(read.Entries) != "32-100" || s.DamageFound() == 0 {
		t.Errorf("after damage in %d files there are %s: %v", s.DamageFound(), storetest.Ranges(read.Entries), read.Err)
	}
}

// A table that cannot be opened must cost only the streams that have ended in it, not all within its bounds.
func TestStreamWithinTableWithoutFooter(t *testing.T) {
	fs := vfs.NewMem()
	write := func(id replication.StreamID) replication.Write {
		return replication.Write{Stream: id, State: inTerms(1), Entries: (&storetest.Log{Term: 1}).Next(5)}
	}
	writeTable(t, fs, write(2))
	writeTable(t, fs, write(1), write(3))
	path, content := newestFile(t, fs, ".sst")
	content[len(content)-1] ^= 1
	overwrite(t, fs, path, content)
	s := open(t, fs)
	defer closeStore(t, s)
	for id, want := range map[replication.StreamID]error{1: node.ErrDamaged, 2: nil, 3: node.ErrDamaged} {
		if _, _, err := s.Load(id); !errors.Is(err, want) {
			t.Errorf("stream %d loads with %v, want %v", id, err, want)
		}
	}
	wantEntries(t, s, 2, "1-5")
}

// An entry that a writer has replaced must not come back with the loss of the block that replaced it, even if the
// history no longer has its term. Those in other packs stay.
func TestReplacedEntriesWithForgottenTerms(t *testing.T) {
	inBothLayouts(t, func(t *testing.T, fs vfs.FS) {
		old := (&storetest.Log{Term: 1}).Sized(40, 1000)
		writeTable(t, fs, replication.Write{Stream: 1, State: inTerms(1), Entries: old})
		log := storetest.Log{Term: 2, Prev: old[37].Position()}
		replacing := log.Marked(2, 100)
		writeTable(t, fs, replication.Write{Stream: 1, Truncate: true, Above: 38, State: inTerms(1, 39), Entries: replacing})
		log.Term = 3
		st := inTerms(1, 39, 41)
		st.Config, st.History = replication.Configuration{Number: 3, Members: []replication.NodeID{1}}, st.History[2:]
		writeTable(t, fs, replication.Write{Stream: 1, State: st, Entries: log.Sized(1, 100), Commit: 41})
		damageEntry(t, fs, replacing[0])

		s := open(t, fs)
		defer closeStore(t, s)
		read := func(id replication.EntryID) error {
			return s.Read(replication.Read{Stream: 1, From: id, To: id, MaxBytes: 1}).Err
		}
		if read(39) == nil {
			t.Fatal("the damage is not found")
		}
		writeSoon(t, s, replication.Write{Stream: 77, State: inTerms()})
		for id, readable := range map[replication.EntryID]bool{1: true, 30: true, 39: false, 40: false, 41: true} {
			if err := read(id); (err == nil) != readable {
				t.Errorf("entry %d is read with the error %v", id, err)
			}
		}
	})
}

// A sole member that has forgotten its terms must lose no intact entry to damage in a newer table, and get no replaced
// entry back: it has no other member to ask.
func TestSoleMemberWithForgottenTerms(t *testing.T) {
	for name, alone := range map[string]replication.History{
		"replaced before its first term alone": inTerms(1, 39, 41).History,
		"replaced by its first term alone":     inTerms(1, 39).History,
	} {
		test := func(t *testing.T, fs vfs.FS) {
			old := (&storetest.Log{Term: 1}).Sized(40, 1000)
			writeTable(t, fs, replication.Write{Stream: 1, State: inTerms(1), Entries: old})
			log := storetest.Log{Term: 2, Prev: old[37].Position()}
			replacing := log.Marked(2, 100)
			writeTable(t, fs, replication.Write{Stream: 1, Truncate: true, Above: 38, State: inTerms(1, 39), Entries: replacing})
			log.Term = 3
			st := inTerms(1, 39, 41)
			st.Config = replication.Configuration{Number: 3, Members: []replication.NodeID{1}}
			st.History, st.Alone = st.History[2:], alone
			writeTable(t, fs, replication.Write{Stream: 1, State: st, Entries: log.Sized(1, 100), Commit: 41})
			damageEntry(t, fs, replacing[0])

			s := open(t, fs)
			defer closeStore(t, s)
			if s.Read(replication.Read{Stream: 1, From: 39, To: 39, MaxBytes: 1}).Err == nil {
				t.Fatal("the damage is not found")
			}
			writeSoon(t, s, replication.Write{Stream: 77, State: inTerms()})
			wantEntries(t, s, 1, "1-38 41")
		}
		t.Run(name, func(t *testing.T) { inBothLayouts(t, test) })
	}
}

// A replaced entry must not come back either if the replacing pack was written again, and a compaction has merged
// its two versions, but has not reached the replaced one.
func TestReplacedEntriesBelowRewrittenPack(t *testing.T) {
	for name, rewrite := range map[string]func(*store.Store) error{
		"merge": func(s *store.Store) error { return s.CopyPacks(2) },
		"trim": func(s *store.Store) error {
			_, err := s.Apply([]replication.Write{{Stream: 2, Below: 40}}, false)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			fs := vfs.NewMem()
			s := open(t, fs)
			write := func(writes ...replication.Write) {
				_, err := s.Apply(writes, false)
				check(t, errors.Join(err, s.Checkpoint()))
			}
			old := (&storetest.Log{Term: 1}).Sized(40, 1000)
			filler := (&storetest.Log{Term: 1}).Noise(200, 10_000) // so that Pebble uses a second level
			write(replication.Write{Stream: 1, State: inTerms(1), Entries: filler},
				replication.Write{Stream: 2, State: inTerms(1), Entries: old})
			check(t, s.Compact())
			log := storetest.Log{Term: 2, Prev: old[37].Position()}
			replacing := log.Marked(2, 100)
			write(replication.Write{Stream: 2, Truncate: true, Above: 38, State: inTerms(1, 39), Entries: replacing},
				replication.Write{Stream: 3, State: inTerms(1), Entries: old[:1]})
			check(t, rewrite(s))
			log.Term = 3
			st := inTerms(1, 39, 41)
			st.Config = replication.Configuration{Number: 1, Members: []replication.NodeID{1, 2, 3}}
			st.History = st.History[2:]
			write(replication.Write{Stream: 2, State: st, Entries: log.Sized(1, 100), Commit: 41},
				replication.Write{Stream: 3, Entries: old[1:2]})
			check(t, s.CompactStream(3))
			closeStore(t, s)
			path, content := newestFile(t, fs, ".sst")
			content[0] ^= 1
			overwrite(t, fs, path, content)

			s = open(t, fs)
			defer closeStore(t, s)
			entries, _ := storetest.Collect(s.Scan(node.ScanRequest{Stream: 2, From: 40, To: 40}))
			if len(entries) > 0 || s.DamageFound() == 0 {
				t.Errorf("after damage in %d files there is %v", s.DamageFound(), entries)
			}
		})
	}
}

// Entries that were replaced, trimmed or dropped must not come back when the block with their deletion is lost.
// Those beside them in the older table stay, and so does the file.
func TestDeletedEntriesStayDeleted(t *testing.T) { inBothLayouts(t, deletedEntriesStayDeleted) }

func deletedEntriesStayDeleted(t *testing.T, fs vfs.FS) {
	old := (&storetest.Log{Term: 1}).Sized(10, 100)
	var first []replication.Write
	for id := range replication.StreamID(3) {
		first = append(first, replication.Write{Stream: 1 + id, State: inTerms(1), Entries: old})
	}
	writeTable(t, fs, first...)
	s := open(t, fs)
	log := storetest.Log{Term: 2, Prev: old[5].Position()}
	replacing, trimmed := log.Marked(4, 100), inTerms(1)
	trimmed.First, trimmed.Base = 4, old[2].Position()
	writeSoon(t, s, replication.Write{Stream: 1, Truncate: true, Above: 6, State: inTerms(1, 7), Entries: replacing})
	writeSoon(t, s, replication.Write{Stream: 3, Below: 4, State: trimmed})
	if err := s.Drop(2); err != nil {
		t.Fatal(err)
	}
	closeStore(t, s)
	writeTable(t, fs, replication.Write{Stream: 1, Entries: log.Sized(1, 100)})
	damageEntry(t, fs, replacing[0])

	s = open(t, fs)
	defer closeStore(t, s)
	wantEntries(t, s, 1, "1-6 11")
	wantEntries(t, s, 2, "")
	wantEntries(t, s, 3, "4-10")
	want := 4
	if isInTables(fs) {
		want = 2
	}
	if kept, err := fs.List("data/damaged"); err != nil || len(kept) != want {
		t.Errorf("%v are kept of the damaged and the older table, with their blob files: %v", kept, err)
	}
}

// Two damaged tables that overlap must both be replaced, though each is in the other's way.
func TestOverlappingDamage(t *testing.T) { inBothLayouts(t, overlappingDamage) }

func overlappingDamage(t *testing.T, fs vfs.FS) {
	log := storetest.Log{Term: 1}
	old, a, b := log.Sized(10, 100), log.Marked(1, 100), (&storetest.Log{Term: 1, Prev: replication.Position{ID: 20}}).Marked(1, 100)
	writeTable(t, fs, replication.Write{Stream: 5, State: inTerms(1), Entries: old})
	writeTable(t, fs, replication.Write{Stream: 1, Entries: a}, replication.Write{Stream: 7, Entries: a})
	writeTable(t, fs, replication.Write{Stream: 3, Entries: b}, replication.Write{Stream: 9, Entries: b})
	damageEntry(t, fs, a[0])
	damageEntry(t, fs, b[0])
	s := open(t, fs)
	defer closeStore(t, s)
	if l, ok, err := s.Load(5); !ok || l.Tail.ID != 10 {
		t.Fatalf("the intact stream is loaded with %v: %v", l.Tail, err)
	}
	wantEntries(t, s, 5, "1-10")
}
