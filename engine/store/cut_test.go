package store_test

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/replication"
)

// When the space of a dropped stream is freed, one damaged block beside it must not take the other entries of the table along:
// the replicas there would forget what they have acknowledged.
func TestReclaimBesideDamage(t *testing.T) {
	const entries = 100
	for _, test := range []struct {
		name    string
		dropped replication.StreamID
		damaged int // entry of stream 2
	}{
		{"before", 1, 1},
		{"behind", 3, entries},
	} {
		t.Run(test.name, func(t *testing.T) {
			fs := vfs.NewMem()
			fs.TestingSetDiskUsage(nearlyFull)
			s, err := store.Open(store.Config{Dir: "data", FS: fs})
			if err != nil {
				t.Fatal(err)
			}
			kept := (&storetest.Log{Term: 1}).Marked(entries, 1000)
			for i := range kept {
				if _, err := s.Apply([]replication.Write{
					{Stream: 1, Entries: (&storetest.Log{Term: 1, Prev: replication.Position{ID: replication.EntryID(i)}}).Sized(1, 10_000)},
					{Stream: 2, Entries: kept[i : i+1], State: &replication.State{First: 1}},
					{Stream: 3, Entries: (&storetest.Log{Term: 1, Prev: replication.Position{ID: replication.EntryID(i)}}).Sized(1, 10_000)},
				}, false); err != nil {
					t.Fatal(err)
				}
			}
			check(t, s.Checkpoint())
			closeStore(t, s)
			if err := storetest.Damage(fs, "data", kept[test.damaged-1].Data[:storetest.MarkBytes]); err != nil {
				t.Fatal(err)
			}
			s = open(t, fs)
			defer closeStore(t, s)
			if err := s.Drop(test.dropped); err != nil {
				t.Fatal(err)
			}
			s.CheckSpace()
			if d := s.Read(replication.Read{Stream: 2, From: 45, To: 55, MaxBytes: 1 << 20}); len(d.Entries) != 11 {
				t.Errorf("of 11 undamaged entries %d are left: %v", len(d.Entries), d.Err)
			}
		})
	}
}
