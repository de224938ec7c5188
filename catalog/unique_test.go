package catalog_test

import (
	"testing"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
)

// A node of an older release cannot read the entry of a unique key, and as the sequencer it would not enforce it.
func TestUniqueWaitsForUpgrade(t *testing.T) {
	f := halfUpgraded(t, 3, 2)
	c := f.catalogs[0]
	older := state.Node{ID: f.Nodes[2].Peer.ID, Name: "n3", Version: "0.3", Newest: state.Version6}
	if err := c.AnnounceOther(f.ctx, older); err != nil {
		t.Fatal(err)
	}
	req := state.CreateRequest{Name: "s", Shared: true, Schema: &state.Schema{
		Key: 2, Version: 1, Unique: state.Unique, Columns: []state.Column{{Name: "version"}, {Name: "k"}},
	}}
	_, _, err := c.CreateStream(f.ctx, req)
	wantKind(t, err, engine.KindUnsupported)
	_, err = c.BeginRestore(f.ctx, req, nil)
	wantKind(t, err, engine.KindUnsupported)
	wantKind(t, c.CheckConditions(f.ctx), engine.KindUnsupported)
}
