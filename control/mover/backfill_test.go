package mover_test

import (
	"testing"

	"github.com/walle-log/walle/control/controltest"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
)

// A node that has left must keep its copy while a member is down, whatever the others have.
func TestFormerMemberKeepsCopy(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := controltest.New(t, 5)
		d := f.Place([]string{"n1", "n2", "n3"}, "a", "b")
		f.Kill(1)
		d = f.Move("s", "n2", "n3", "n4")
		former := f.Nodes[0]
		f.Await("a copy that is set aside", func() bool { return !former.Engine.Replicas.Hosts(d.ID) && former.Engine.Replicas.HasCopy(d.ID) })
		if needed := f.Catalogs[0].Snapshot().StillNeeded(former.Peer.ID); len(needed) != 1 {
			t.Errorf("the catalog says that the members need %d copies of n1", len(needed))
		}
		if left := f.Catalogs[0].Snapshot().Without([]replication.NodeID{f.Nodes[2].Peer.ID}); len(left.Partial) != 1 {
			t.Errorf("the loss of a member is said to lose nothing while the others copy: %+v", left)
		}
		if settled, err := former.Engine.Replicas.DeleteCopied(f.Ctx, d.ID, engine.Successors{Config: d.Config, Point: 2}); settled || err != nil || !former.Engine.Replicas.HasCopy(d.ID) {
			t.Fatalf("n1 gives up its copy while n2 is down: %v", err)
		}

		f.Start(1)
		f.AwaitComplete(0, "s", 3)
		f.Await("the deletion of the copy", func() bool { return !former.Engine.Replicas.HasCopy(d.ID) })
		f.WantEntries(0, d, "a", "b")
	})
}
