package recovery_test

import (
	"testing"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/control/controltest"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
)

// A stream that needs such a node must be able to go on without it, or the node could never be dropped.
func TestRecoverStreamBeforeUpgrade(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := controltest.FoundedBy(t, 4, 0, 0)
		f.FoundHalfUpgraded(3, 2)
		d, _, err := f.Catalogs[0].Statements.CreateStream(f.Ctx, state.CreateRequest{Name: "s", Members: []string{"n1", "n3"}})
		if err == nil {
			d, err = f.Catalogs[0].Statements.RecoverStream(f.Ctx, d, []replication.NodeID{f.Nodes[0].Peer.ID})
		}
		if err != nil {
			t.Fatal(err)
		}
		f.Append(0, d, "goes on")
	})
}

// If only the lost node has an older release, the recovery must be of the kind that compares the copies.
func TestRecoverStreamRaisesVersion(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := controltest.FoundedBy(t, 4, 0, 0)
		f.FoundHalfUpgraded(3, 2)
		c := f.Catalogs[0]
		older := state.Node{ID: f.Nodes[2].Peer.ID, Name: "n3", Version: "0.2", Newest: state.VersionRoles}
		if _, err := c.Propose(f.Ctx, "announce", &state.NodeAnnounced{Node: older}); err != nil {
			t.Fatal(err)
		}
		f.Await("the end of the link to n3", func() bool { return !f.Alive(0)(older.ID) })
		d, _, err := c.Statements.CreateStream(f.Ctx, state.CreateRequest{Name: "s", Members: []string{"n1", "n3"}})
		if err == nil {
			d, err = c.Statements.RecoverStream(f.Ctx, d, []replication.NodeID{f.Nodes[0].Peer.ID})
		}
		if err != nil || len(d.Rewinds) != 1 {
			t.Fatalf("the recoveries of the stream are %v: %v", d.Rewinds, err)
		}
	})
}
