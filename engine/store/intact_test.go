package store

import (
	"slices"
	"testing"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/replication"
)

// A pack that was intact once must not hide a later change of any of its bits, or of its key.
func TestIntactPackIsCheckedAfterChange(t *testing.T) {
	var entries []replication.Entry
	size := 0
	for id := range replication.EntryID(4) {
		e := &replication.Entry{ID: id + 1, Term: 1, Data: []byte("data")}
		e.Seal(0)
		entries, size = append(entries, *e), size+format.EntryValueSize(e)
	}
	value := make([]byte, format.PackSize(len(entries), size))
	format.EncodePack(value, entries)

	store := &Store{intact: new(intactPacks)}
	read := func(s *Store, last replication.EntryID, value []byte) error {
		p, err := format.DecodePack(last, value)
		if err != nil {
			return err
		}
		c := &cursor{store: s, from: 1, to: last, pack: p, entry: replication.Entry{ID: p.First()}}
		(&scanner{cursor: c}).AddPack(&Batch{}, 1<<20)
		return c.err
	}
	if p, _ := format.DecodePack(4, value); read(store, 4, value) != nil || !store.intact.has(p.Hash()) {
		t.Fatal("an intact pack is not remembered")
	}
	if read(store, 5, value) == nil {
		t.Error("the pack is accepted under another key")
	}
	fresh := &Store{intact: new(intactPacks)}
	for bit := range 8 * len(value) {
		changed := slices.Clone(value)
		changed[bit/8] ^= 1 << (bit % 8)
		want := read(fresh, 4, changed)
		for range 2 {
			if got := read(store, 4, changed); (got == nil) != (want == nil) {
				t.Fatalf("bit %d: error %v, but %v from a store that has not seen the pack", bit, got, want)
			}
		}
	}
}
