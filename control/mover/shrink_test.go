package mover_test

import (
	"math"
	"slices"
	"testing"

	"github.com/walle-log/walle/catalog/catalogtest"
	"github.com/walle-log/walle/control/controltest"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// Nothing has read the damaged entry on n1. It must be repaired before the other copies are deleted.
func TestShrinkRepairsDamage(t *testing.T) {
	t.Parallel()
	for name, members := range map[string][]string{"to one member": {"n1"}, "to two members": {"n1", "n2"}} {
		t.Run(name, func(t *testing.T) {
			enginetest.Run(t, func(t *testing.T) {
				f := controltest.New(t, 4)
				d := f.Place([]string{"n1", "n2", "n3"}, "a", "b", "c")
				want := stored(f, 0, d.ID)
				damaged := want[1]
				damaged.Data = slices.Clone(damaged.Data)
				damaged.Data[0]++
				write := replication.Write{Stream: d.ID, Entries: []replication.Entry{damaged}}
				if _, err := f.Nodes[0].Store.Apply([]replication.Write{write}, false); err != nil {
					t.Fatal(err)
				}

				f.Move("s", members...)
				f.AwaitComplete(0, "s", len(members))
				if got := stored(f, 0, d.ID); len(got) != len(want) {
					t.Errorf("n1 has %d entries, not %d", len(got), len(want))
				}
				former := f.Nodes[2].Engine
				f.Await("the deletion of the copy", func() bool { return !former.Replicas.Hosts(d.ID) && !former.Replicas.HasCopy(d.ID) })
			})
		})
	}
}

// stored returns the entries of a stream in the store of node i, which must be intact.
func stored(f *catalogtest.Cluster, i int, id replication.StreamID) []replication.Entry {
	f.T.Helper()
	entries, err := storetest.Collect(f.Nodes[i].Store.Scan(node.ScanRequest{Stream: id, From: 1, To: math.MaxInt64}))
	if err != nil {
		f.T.Fatal(err)
	}
	return entries
}
