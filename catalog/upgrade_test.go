package catalog_test

import (
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/catalogtest"
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
)

// Nodes that are lost before their upgrade must not keep the cluster from replacing them.
func TestDropNodesThatWereNotUpgraded(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := catalogtest.FoundedBy(t, 6, 0, 0)
		f.FoundHalfUpgraded(5, 3)
		for _, name := range []string{"n4", "n5"} {
			if _, err := f.Catalogs[0].Statements.ChangeNode(f.Ctx, name, state.NodeDropped, true); err != nil {
				t.Fatal(err)
			}
		}
		f.Close(1) // its saved catalog must keep the dropped nodes
		f.Open(1)
		f.Join(5, 1)
		s, err := f.Catalogs[1].Refresh(f.Ctx)
		if err != nil || s.ClusterVersion() != state.VersionNewest || s.StateOf(f.Nodes[3].Peer.ID) != state.NodeDropped {
			t.Fatalf("version %d, n4 is %v: %v", s.ClusterVersion(), s.StateOf(f.Nodes[3].Peer.ID), err)
		}
	})
}

// A node that runs an older release could not read the catalog any more.
func TestDropNodeWaitsForRunningNodes(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := catalogtest.FoundedBy(t, 6, 0, 0)
		f.FoundHalfUpgraded(5, 3)
		f.Nodes[3].Start()
		f.Await("a link to n4", func() bool { return f.Alive(0)(f.Nodes[3].Peer.ID) })
		if _, err := f.Catalogs[0].Propose(f.Ctx, "announce", &state.NodeAnnounced{Node: state.Node{ID: f.Nodes[3].Peer.ID, Name: "n4", Version: "first"}}); err != nil {
			t.Fatal(err)
		}
		_, err := f.Catalogs[0].Statements.ChangeNode(f.Ctx, "n5", state.NodeDropped, true)
		if hint := catalogtest.WantKind(t, err, engine.KindUnsupported).Hint; !strings.HasPrefix(hint, "Upgrade n4.") {
			t.Errorf("the hint is %q", hint)
		}
		if v := f.Agree().ClusterVersion(); v != state.VersionFirst {
			t.Errorf("the cluster has version %d", v)
		}
	})
}

// A node of an older release would not enforce a limit, and its fold would differ from the others'.
func TestLimitsWaitForUpgrade(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := catalogtest.FoundedBy(t, 4, 0, 0)
		f.FoundHalfUpgraded(3, 2)
		c := f.Catalogs[0]
		older := state.Node{ID: f.Nodes[2].Peer.ID, Name: "n3", Version: "0.2", Newest: state.VersionRoles}
		if _, err := c.Propose(f.Ctx, "announce", &state.NodeAnnounced{Node: older}); err != nil {
			t.Fatal(err)
		}
		set := func(setting string) error {
			_, err := c.Statements.ChangeRights(f.Ctx, rights.Bootstrap, func(e *rights.Edit) error { return e.SetRole("walle", setting) })
			return err
		}
		if err := set("work_mem=1MB"); err != nil {
			t.Fatal(err)
		}
		catalogtest.WantKind(t, set("max_streams=1"), engine.KindUnsupported)
		catalogtest.WantKind(t, set("query_memory=1MB"), engine.KindUnsupported)
		_, _, err := c.Statements.CreateStream(f.Ctx, state.CreateRequest{Name: "s", Options: state.Options{MaxLease: time.Second}})
		catalogtest.WantKind(t, err, engine.KindUnsupported)
		columns := []state.Column{{Name: "a"}}
		_, _, err = c.Statements.CreateStream(f.Ctx, state.CreateRequest{Name: "s", Schema: &state.Schema{Columns: columns}})
		catalogtest.WantKind(t, err, engine.KindUnsupported)
		_, err = c.Statements.AlterColumns(f.Ctx, catalog.ColumnsRequest{Name: "s", Add: columns})
		catalogtest.WantKind(t, err, engine.KindUnsupported)
		_, err = c.Statements.AlterStream(f.Ctx, catalog.AlterRequest{Name: f.Create(0, "s").Name, Options: state.Options{MaxLease: time.Second}})
		catalogtest.WantKind(t, err, engine.KindUnsupported)
		_, err = c.Statements.BeginRestore(f.Ctx, state.CreateRequest{Name: "r"}, nil) // its one replica would take appends
		catalogtest.WantKind(t, err, engine.KindUnsupported)
	})
}
