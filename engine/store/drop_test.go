package store

import (
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/replication"
)

// While a Load is under way, its stream may be dropped and hosted again, with lower entries than those that the old replica had
// left. They are not trimmed, and must stay.
func TestLoadOvertaken(t *testing.T) {
	fs := vfs.NewMem()
	fs.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 100 << 20, TotalBytes: 1 << 30}) // so little that everything is reclaimed
	s := mustOpen(t, fs)
	defer mustClose(t, s)
	w := replication.Write{Stream: 1, Entries: []replication.Entry{{ID: 7, Term: 1, Data: []byte("data")}}}
	w.Entries[0].Seal(0)
	if _, err := s.Apply([]replication.Write{w}, false); err != nil {
		t.Fatal(err)
	}
	if err := s.Checkpoint(); err != nil {
		t.Fatal(err)
	}
	s.trims.found(1, 100) // the last step of a Load that has read the state of the old replica
	s.CheckSpace()
	if d := s.Read(replication.Read{Stream: 1, From: 7, To: 7, MaxBytes: 1}); d.Err != nil {
		t.Fatal(d.Err)
	}
}

// Few packs must be deleted one by one: each range deletion costs the next reader as much
// as all those before.
func TestFewPacksAreDeletedOneByOne(t *testing.T) {
	s := mustOpen(t, vfs.NewMem())
	defer mustClose(t, s)
	for packs, ranges := range map[int]int{0: 0, 1: 0, fewPacks: 0, fewPacks + 1: 1} {
		b := s.db.NewIndexedBatch()
		for id := range packs {
			if err := b.Set(format.AppendEntryKey(nil, 7, replication.EntryID(id+1)), nil, nil); err != nil {
				t.Fatal(err)
			}
		}
		before := int(b.Count())
		if err := s.deleteEntries(b, 7, 0, format.LastEntryID); err != nil {
			t.Fatal(err)
		}
		got := 0
		for r := b.Reader(); ; {
			kind, _, _, ok, err := r.Next()
			if err != nil {
				t.Fatal(err)
			}
			if !ok {
				break
			}
			if kind == pebble.InternalKeyKindRangeDelete {
				got++
			}
		}
		if want := packs*(1-ranges) + ranges; got != ranges || int(b.Count())-before != want {
			t.Errorf("%d packs: %d range deletions of %d deletions", packs, got, int(b.Count())-before)
		}
		if err := b.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
