package catalog_test

import (
	"testing"

	"github.com/walle-log/walle/catalog/catalogtest"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
)

// A node of an older release cannot read the entry of a unique key, and as the sequencer it would not enforce it.
func TestUniqueWaitsForUpgrade(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := catalogtest.FoundedBy(t, 4, 0, 0)
		f.FoundHalfUpgraded(3, 2)
		c := f.Catalogs[0]
		older := state.Node{ID: f.Nodes[2].Peer.ID, Name: "n3", Version: "0.3", Newest: state.Version6}
		if _, err := c.Propose(f.Ctx, "announce", &state.NodeAnnounced{Node: older}); err != nil {
			t.Fatal(err)
		}
		req := state.CreateRequest{Name: "s", Shared: true, Schema: &state.Schema{
			Key: 2, Version: 1, Unique: state.Unique, Columns: []state.Column{{Name: "version"}, {Name: "k"}},
		}}
		_, _, err := c.Statements.CreateStream(f.Ctx, req)
		catalogtest.WantKind(t, err, engine.KindUnsupported)
		_, err = c.Statements.BeginRestore(f.Ctx, req, nil)
		catalogtest.WantKind(t, err, engine.KindUnsupported)
		catalogtest.WantKind(t, c.Versions.CheckConditions(f.Ctx), engine.KindUnsupported)
	})
}
