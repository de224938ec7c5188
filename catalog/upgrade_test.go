package catalog_test

import (
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// halfUpgraded returns a cluster of n founders, of which only the first ones have announced a cluster version. The
// others are down. One more node may join.
func halfUpgraded(t *testing.T, n, upgraded int) *fixture {
	f := foundedBy(t, n+1, 0, 0)
	f.founders = n
	for i := upgraded; i < n; i++ {
		f.kill(i)
	}
	for i := range upgraded {
		f.open(i)
	}
	if v := f.agree().ClusterVersion(); v != state.VersionFirst {
		t.Fatalf("the cluster has version %d", v)
	}
	return f
}

// Nodes that are lost before their upgrade must not keep the cluster from replacing them.
func TestDropNodesThatWereNotUpgraded(t *testing.T) {
	f := halfUpgraded(t, 5, 3)
	for _, name := range []string{"n4", "n5"} {
		if _, err := f.catalogs[0].ChangeNode(f.ctx, name, state.NodeDropped, true); err != nil {
			t.Fatal(err)
		}
	}
	f.close(1) // its saved catalog must keep the dropped nodes
	f.open(1)
	f.join(5, 1)
	s, err := f.catalogs[1].Refresh(f.ctx)
	if err != nil || s.ClusterVersion() != state.VersionNewest || s.StateOf(f.Nodes[3].Peer.ID) != state.NodeDropped {
		t.Fatalf("version %d, n4 is %v: %v", s.ClusterVersion(), s.StateOf(f.Nodes[3].Peer.ID), err)
	}
}

// A stream that needs such a node must be able to go on without it, or the node could never be dropped.
func TestRecoverStreamBeforeUpgrade(t *testing.T) {
	f := halfUpgraded(t, 3, 2)
	d, _, err := f.catalogs[0].CreateStream(f.ctx, state.CreateRequest{Name: "s", Members: []string{"n1", "n3"}})
	if err == nil {
		d, err = f.catalogs[0].RecoverStream(f.ctx, d, []replication.NodeID{f.Nodes[0].Peer.ID})
	}
	if err != nil {
		t.Fatal(err)
	}
	f.append(0, d, "goes on")
}

// A node that runs an older release could not read the catalog any more.
func TestDropNodeWaitsForRunningNodes(t *testing.T) {
	f := halfUpgraded(t, 5, 3)
	f.Nodes[3].Start()
	f.await("a link to n4", func() bool { return f.alive(0)(f.Nodes[3].Peer.ID) })
	if err := f.catalogs[0].AnnounceOther(f.ctx, state.Node{ID: f.Nodes[3].Peer.ID, Name: "n4", Version: "first"}); err != nil {
		t.Fatal(err)
	}
	_, err := f.catalogs[0].ChangeNode(f.ctx, "n5", state.NodeDropped, true)
	if hint := wantKind(t, err, engine.KindUnsupported).Hint; !strings.HasPrefix(hint, "Upgrade n4.") {
		t.Errorf("the hint is %q", hint)
	}
	if v := f.agree().ClusterVersion(); v != state.VersionFirst {
		t.Errorf("the cluster has version %d", v)
	}
}

// A node of an older release would not enforce a limit, and its fold would differ from the others'.
func TestLimitsWaitForUpgrade(t *testing.T) {
	f := halfUpgraded(t, 3, 2)
	c := f.catalogs[0]
	older := state.Node{ID: f.Nodes[2].Peer.ID, Name: "n3", Version: "0.2", Newest: state.VersionRoles}
	if err := c.AnnounceOther(f.ctx, older); err != nil {
		t.Fatal(err)
	}
	set := func(setting string) error {
		_, err := c.ChangeRights(f.ctx, rights.Bootstrap, func(e *rights.Edit) error { return e.SetRole("walle", setting) })
		return err
	}
	if err := set("work_mem=1MB"); err != nil {
		t.Fatal(err)
	}
	wantKind(t, set("max_streams=1"), engine.KindUnsupported)
	wantKind(t, set("query_memory=1MB"), engine.KindUnsupported)
	_, _, err := c.CreateStream(f.ctx, state.CreateRequest{Name: "s", MaxLease: time.Second})
	wantKind(t, err, engine.KindUnsupported)
	columns := []state.Column{{Name: "a"}}
	_, _, err = c.CreateStream(f.ctx, state.CreateRequest{Name: "s", Schema: &state.Schema{Columns: columns}})
	wantKind(t, err, engine.KindUnsupported)
	_, err = c.AlterColumns(f.ctx, catalog.ColumnsRequest{Name: "s", Add: columns})
	wantKind(t, err, engine.KindUnsupported)
	_, err = c.AlterStream(f.ctx, catalog.AlterRequest{Name: f.create(0, "s").Name, MaxLease: time.Second})
	wantKind(t, err, engine.KindUnsupported)
	_, err = c.BeginRestore(f.ctx, state.CreateRequest{Name: "r"}, nil) // its one replica would take appends
	wantKind(t, err, engine.KindUnsupported)
}

// Before the upgrade is finished, the catalog does not record that new members are still copying. Afterwards it must
// not call such a change complete, or let a former member go, until all members are.
func TestChangeDuringUpgrade(t *testing.T) {
	t.Parallel()
	f := halfUpgraded(t, 5, 4)
	older := state.Node{ID: f.Nodes[4].Peer.ID, Name: "n5", Version: "0.2", Newest: state.VersionRoles}
	if err := f.catalogs[0].AnnounceOther(f.ctx, older); err != nil {
		t.Fatal(err)
	}
	d, _, err := f.catalogs[0].CreateStream(f.ctx, state.CreateRequest{Name: "s", Members: []string{"n1", "n2", "n3"}})
	if err != nil {
		t.Fatal(err)
	}
	f.create(0, "unmoved")
	f.agree()
	f.close(1)
	f.Nodes[1].Stop()
	f.append(3, d, "a", "b")
	if d, err = f.catalogs[0].MoveStream(f.ctx, "s", state.Placement{Members: []string{"n2", "n3", "n4"}}); err != nil {
		t.Fatal(err)
	}
	reports := make(map[replication.NodeID]replication.Report)
	for _, i := range []int{0, 2, 3} {
		reports[f.Nodes[i].Peer.ID] = replication.Report{Status: replication.Status{Flush: 2, Commit: 2}}
	}
	if f.catalogs[0].Copied(d.Config, reports, 2) {
		t.Error("an upgraded node ends the change although n2 is down")
	}
	for f.ctx.Err() == nil && !d.Config.Served(f.Nodes[0].Engine.Reports(f.ctx, d.ID, d.Config)) {
		runtime.Gosched()
	}
	f.catalogs[0].EndChange(f.ctx, d) // as release 0.2 would

	if _, err := f.catalogs[0].ChangeNode(f.ctx, "n5", state.NodeDropped, true); err != nil {
		t.Fatal(err)
	}
	s := f.agree()
	if unmoved, _ := s.Stream("unmoved"); unmoved.Config.Number == 1 && unmoved.Backfill.Open {
		t.Error("a stream whose members have never changed is not complete")
	}
	if !slices.ContainsFunc(s.StillNeeded(f.Nodes[0].Peer.ID), func(lent state.Desc) bool { return lent.ID == d.ID }) {
		t.Error("the copy on n1 is not needed, although n2 is down")
	}
	f.start(1)
	f.wantEntries(0, f.settled(0, "s", 3), "a", "b")
}

// If only the lost node has an older release, the recovery must be of the kind that compares the copies.
func TestRecoverStreamRaisesVersion(t *testing.T) {
	t.Parallel()
	f := halfUpgraded(t, 3, 2)
	c := f.catalogs[0]
	older := state.Node{ID: f.Nodes[2].Peer.ID, Name: "n3", Version: "0.2", Newest: state.VersionRoles}
	if err := c.AnnounceOther(f.ctx, older); err != nil {
		t.Fatal(err)
	}
	f.await("the end of the link to n3", func() bool { return !f.alive(0)(older.ID) })
	d, _, err := c.CreateStream(f.ctx, state.CreateRequest{Name: "s", Members: []string{"n1", "n3"}})
	if err == nil {
		d, err = c.RecoverStream(f.ctx, d, []replication.NodeID{f.Nodes[0].Peer.ID})
	}
	if err != nil || len(d.Rewinds) != 1 {
		t.Fatalf("the recoveries of the stream are %v: %v", d.Rewinds, err)
	}
}
