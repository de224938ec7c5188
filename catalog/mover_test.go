package catalog_test

import (
	"slices"
	"testing"

	"github.com/walle-log/walle/catalog/state"
)

// Appends must not wait for new members that are lost, also when a term has served with them already.
func TestNewMembersDie(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 6)
	d, _, err := f.catalogs[0].CreateStream(f.ctx, state.CreateRequest{Name: "s", Members: []string{"n1", "n2", "n3"}})
	if err != nil {
		t.Fatal(err)
	}
	f.agree()
	old := d.Config.Members
	f.kill(5) // so that the copies are never complete
	if d, err = f.catalogs[0].MoveStream(f.ctx, "s", state.Placement{Members: []string{"n4", "n5", "n6"}}); err != nil {
		t.Fatal(err)
	}
	for !d.Config.Served(f.Nodes[0].Engine.Reports(f.ctx, d.ID, d.Config)) {
		if f.ctx.Err() != nil {
			t.Fatal("no term serves with the new members")
		}
	}
	f.kill(4)
	for d.Config.Old != nil || !slices.Equal(d.Config.Members, old) {
		changed := f.catalogs[0].Watch()
		if d, _ = f.catalogs[0].Snapshot().Stream("s"); d.Config.Old == nil {
			continue
		}
		select {
		case <-changed:
		case <-f.ctx.Done():
			t.Fatalf("the change is not taken back: %v", d.Config)
		}
	}
}
