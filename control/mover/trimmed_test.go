package mover_test

import (
	"testing"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/control/controltest"
	"github.com/walle-log/walle/engine/enginetest"
)

// A node that returns after the system stream was trimmed must not keep replicas of streams that were
// dropped or that have moved away meanwhile, although it never sees the entries that say so.
func TestReturnAfterTrim(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := controltest.FoundedBy(t, 4, 3, 5)
		f.TrimSystem(0) // so that every node has saved a catalog
		stays, dropped, moved := f.Create(0, "stays"), f.Create(0, "dropped"), f.Create(0, "moved")
		f.Agree()
		f.Kill(2)
		if _, err := f.Catalogs[0].Statements.Drop(f.Ctx, catalog.DropRequest{Ref: state.Ref{Name: "dropped"}}); err != nil {
			t.Fatal(err)
		}
		f.Move("moved", "n1", "n2")
		f.TrimSystem(0)
		missed := f.Create(0, "missed")

		f.Start(2)
		f.Agree()
		e := f.Nodes[2].Engine
		if e.Replicas.Hosts(dropped.ID) || !e.Replicas.Hosts(stays.ID) || !e.Replicas.Hosts(missed.ID) {
			t.Errorf("after its return n3 has a replica of a dropped stream: %v; of one that stayed: %v; of a new one: %v",
				e.Replicas.Hosts(dropped.ID), e.Replicas.Hosts(stays.ID), e.Replicas.Hosts(missed.ID))
		}
		f.Await("the removal of the replica", func() bool { return !e.Replicas.Hosts(moved.ID) })
		f.Join(3, 2)
		f.Agree()
		f.Create(3, "by the new node")
	})
}
