package store

import (
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// keys lists the last entry of each pack of a stream.
func keys(t *testing.T, s *Store, stream replication.StreamID) (ids []replication.EntryID) {
	t.Helper()
	c, err := s.newCursor(s.db, stream, 0, format.LastEntryID)
	if err != nil {
		t.Fatal(err)
	}
	for ok := c.it.First(); ok; ok = c.it.Next() {
		id, _ := format.EntryOfKey(c.it.Key())
		ids = append(ids, id)
	}
	if err := c.close(); err != nil {
		t.Fatal(err)
	}
	return ids
}

// Entries must share keys, also if each comes in a batch of its own. That makes
// small entries cheap.
func TestPacks(t *testing.T) {
	s := threeStreams(t)
	prev := position(t, s, 5, 4)
	for id := replication.EntryID(5); id < 505; id++ {
		e := replication.Entry{ID: id, Term: 1, AppendedAt: 10, GroupEnd: true, Data: make([]byte, 100)}
		e.Seal(prev.Chain)
		prev = e.Position()
		if _, err := s.Apply([]replication.Write{{Stream: 5, Entries: []replication.Entry{e}, Commit: id}}, false); err != nil {
			t.Fatal(err)
		}
	}
	s.closePacks(t)
	ids := keys(t, s, 5)
	if len(ids) > 5 || ids[0] != 4 || ids[len(ids)-1] != 504 {
		t.Fatalf("the keys are %v", ids)
	}
	read := s.Read(replication.Read{Stream: 5, From: 1, To: 504, MaxBytes: 1 << 20})
	if err := replication.CheckRun(replication.Position{}, read.Entries); err != nil || len(read.Entries) != 504 {
		t.Fatalf("%d entries, %v, %v", len(read.Entries), err, read.Err)
	}
}

// Truncating in the middle of an unreadable pack must not make the log end before the cut:
// its replica has acknowledged the entries below.
func TestCutThroughDamage(t *testing.T) {
	for name, test := range map[string]struct {
		above   replication.EntryID
		damaged bool
	}{
		"in the middle":             {above: 2, damaged: true},
		"right before":              {above: 4},
		"with the entry before it":  {above: 5, damaged: true},
		"of all of it, and no more": {above: 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := threeStreams(t)
			// Entries 5..8 have a key of their own.
			more := replication.Write{Stream: 6}
			prev := position(t, s, 6, 4)
			for id := replication.EntryID(5); id <= 8; id++ {
				e := replication.Entry{ID: id, Term: 1, AppendedAt: 10, GroupEnd: true}
				e.Seal(prev.Chain)
				prev = e.Position()
				more.Entries = append(more.Entries, e)
			}
			if _, err := s.Apply([]replication.Write{more}, false); err != nil {
				t.Fatal(err)
			}
			damaged := replication.EntryID(8)
			if test.above < 4 {
				damaged = 4
			}
			s.change(t, format.AppendEntryKey(nil, 6, damaged), func(v []byte) { v[1]++ })
			if _, err := s.Apply([]replication.Write{{Stream: 6, Truncate: true, Above: test.above}}, false); err != nil {
				t.Fatal(err)
			}
			l, _, err := s.Load(6)
			if test.damaged {
				if ids := keys(t, s, 6); !errors.Is(err, node.ErrDamaged) || ids[len(ids)-1] != test.above {
					t.Fatalf("cut at %d, the keys are %v, and the replica loads with %v", test.above, ids, err)
				}
				return
			}
			if err != nil || test.above == 0 != (l.Tail == nil) || l.Tail != nil && l.Tail.ID != test.above {
				t.Fatalf("cut at %d, the log ends with %v, %v", test.above, l.Tail, err)
			}
		})
	}
}

// A log may be cut right behind an entry that was lost with a damaged block. Its replica has
// acknowledged that entry, so it must not come back with a log that ends earlier. It may do so if
// the state says that the entry is not here: because it was trimmed, or because it is in a gap.
func TestCutAtLostEntry(t *testing.T) {
	gap := replication.State{First: 1, Gaps: []replication.Gap{{Lo: 5, Hi: 8}}}
	trimmed := replication.State{First: 9, Base: replication.Position{ID: 8}}
	for name, test := range map[string]struct {
		marked bool // an unreadable entry stands for the lost ones
		state  *replication.State
		above  replication.EntryID
		whole  bool
	}{
		"lost in the middle": {above: 7},
		"lost at the end":    {above: 6, marked: true},
		"the last lost one":  {above: 8},
		"below the lost":     {above: 4, whole: true},
		"in a gap":           {above: 6, state: &gap, whole: true},
		"at the end of one":  {above: 8, state: &gap, whole: true},
		"trimmed":            {above: 8, state: &trimmed, whole: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := threeStreams(t)
			prev, w := position(t, s, 6, 4), replication.Write{Stream: 6}
			for id := replication.EntryID(5); id <= 12; id++ { // 5..8 and 9..12 have a key each
				e := replication.Entry{ID: id, Term: 1}
				e.Seal(prev.Chain)
				prev = e.Position()
				w.Entries = append(w.Entries, e)
				if id%4 == 0 {
					if _, err := s.Apply([]replication.Write{w}, false); err != nil {
						t.Fatal(err)
					}
					w.Entries = nil
					s.closePacks(t)
				}
			}
			err := s.db.Delete(format.AppendEntryKey(nil, 6, 8), pebble.NoSync)
			if test.marked {
				err = errors.Join(err, s.db.Delete(format.AppendEntryKey(nil, 6, 12), pebble.NoSync),
					s.db.Set(format.AppendEntryKey(nil, 6, 8), nil, pebble.NoSync))
			}
			if err != nil {
				t.Fatal(err)
			}
			if _, err := s.Apply([]replication.Write{{Stream: 6, State: test.state, Truncate: true, Above: test.above}}, false); err != nil {
				t.Fatal(err)
			}
			l, ok, err := s.Load(6)
			if ok != test.whole || !ok && !errors.Is(err, node.ErrDamaged) || ok && l.Tail.ID != 4 {
				t.Errorf("loaded %v, %v: %+v", ok, err, l)
			}
		})
	}
}

// Extents only save work: without them, as after a restart, the result must be the same.
func TestExtents(t *testing.T) {
	s := threeStreams(t)
	check := func(what string, w replication.Write, want extent) {
		t.Helper()
		w.Stream = 7
		if _, err := s.Apply([]replication.Write{w}, false); err != nil {
			t.Fatal(err)
		}
		s.closePacks(t)
		known := s.extents[7]
		delete(s.extents, 7)
		if _, err := s.Apply([]replication.Write{{Stream: 7, Below: 1}}, false); err != nil {
			t.Fatal(err)
		}
		if found := s.extents[7]; known != want || found != want {
			t.Errorf("%s: known are %v, found %v, want %v", what, known, found, want)
		}
	}
	entry := func(id replication.EntryID) []replication.Entry {
		e := replication.Entry{ID: id, Term: 1}
		e.Seal(0)
		return []replication.Entry{e}
	}
	check("as written", replication.Write{}, extent{1, 4})
	check("a trim", replication.Write{Below: 2}, extent{2, 4})
	check("a cut", replication.Write{Truncate: true, Above: 3}, extent{2, 3})
	check("a jump", replication.Write{Entries: entry(9)}, extent{2, 9})
	check("a trim beyond the end", replication.Write{Below: 100}, extent{low: format.LastEntryID})
	check("a new begin", replication.Write{Entries: entry(100)}, extent{100, 100})
}

// The entry that stands for a lost end must go with the next cut, also if it is the only one of its
// stream. Otherwise the replica would stay damaged, although it lacks nothing any more.
func TestCutBelowLostEnd(t *testing.T) {
	s := threeStreams(t)
	apply := func(w replication.Write) {
		t.Helper()
		w.Stream, w.State = 9, &replication.State{First: 1}
		if _, err := s.Apply([]replication.Write{w}, false); err != nil {
			t.Fatal(err)
		}
	}
	apply(replication.Write{Entries: []replication.Entry{{ID: 5, Term: 1}}}) // as if 1..4 were lost
	apply(replication.Write{Truncate: true, Above: 3})
	if _, _, err := s.Load(9); !errors.Is(err, node.ErrDamaged) {
		t.Fatalf("a log whose end is lost: %v", err)
	}
	apply(replication.Write{Truncate: true})
	if l, ok, err := s.Load(9); !ok || l.Tail != nil {
		t.Errorf("an empty log: loaded %v, %v: %+v", ok, err, l)
	}
}
