package catalog_test

import (
	"math"
	"slices"
	"testing"

	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// Nothing has read the damaged entry on n1. It must be repaired before the other copies are deleted.
func TestShrinkRepairsDamage(t *testing.T) {
	t.Parallel()
	for name, members := range map[string][]string{"to one member": {"n1"}, "to two members": {"n1", "n2"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, 4)
			d := f.placed([]string{"n1", "n2", "n3"}, "a", "b", "c")
			want := f.stored(0, d.ID)
			damaged := want[1]
			damaged.Data = slices.Clone(damaged.Data)
			damaged.Data[0]++
			write := replication.Write{Stream: d.ID, Entries: []replication.Entry{damaged}}
			if _, err := f.Nodes[0].Store.Apply([]replication.Write{write}, false); err != nil {
				t.Fatal(err)
			}

			f.move("s", members...)
			f.settled(0, "s", len(members))
			if got := f.stored(0, d.ID); len(got) != len(want) {
				t.Errorf("n1 has %d entries, not %d", len(got), len(want))
			}
			former := f.Nodes[2].Engine
			f.await("the deletion of the copy", func() bool { return !former.Hosts(d.ID) && !former.HasCopy(d.ID) })
		})
	}
}

// stored returns the entries of a stream in the store of node i, which must be intact.
func (f *fixture) stored(i int, id replication.StreamID) []replication.Entry {
	f.t.Helper()
	entries, err := storetest.Collect(f.Nodes[i].Store.Scan(node.ScanRequest{Stream: id, From: 1, To: math.MaxInt64}))
	if err != nil {
		f.t.Fatal(err)
	}
	return entries
}
