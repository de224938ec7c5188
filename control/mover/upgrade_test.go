package mover_test

import (
	"slices"
	"testing"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/control/controltest"
	"github.com/walle-log/walle/control/mover"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
)

// Before the upgrade is finished, the catalog does not record that new members are still copying. Afterwards it must
// not call such a change complete, or let a former member go, until all members are.
func TestChangeDuringUpgrade(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := controltest.FoundedBy(t, 6, 0, 0)
		f.FoundHalfUpgraded(5, 4)
		older := state.Node{ID: f.Nodes[4].Peer.ID, Name: "n5", Version: "0.2", Newest: state.VersionRoles}
		if _, err := f.Catalogs[0].Propose(f.Ctx, "announce", &state.NodeAnnounced{Node: older}); err != nil {
			t.Fatal(err)
		}
		d, _, err := f.Catalogs[0].Statements.CreateStream(f.Ctx, state.CreateRequest{Name: "s", Members: []string{"n1", "n2", "n3"}})
		if err != nil {
			t.Fatal(err)
		}
		f.Create(0, "unmoved")
		f.Agree()
		f.Close(1)
		f.Nodes[1].Stop()
		f.Append(3, d, "a", "b")
		if d, err = f.Catalogs[0].Statements.AlterStream(f.Ctx, catalog.AlterRequest{Name: "s", Place: &state.Placement{Members: []string{"n2", "n3", "n4"}}}); err != nil {
			t.Fatal(err)
		}
		reports := make(map[replication.NodeID]replication.Report)
		for _, i := range []int{0, 2, 3} {
			reports[f.Nodes[i].Peer.ID] = replication.Report{Status: replication.Status{Flush: 2, Commit: 2}}
		}
		if mover.Copied(mover.New(mover.Config{Catalog: f.Catalogs[0]}), d.Config, reports, 2) {
			t.Error("an upgraded node ends the change although n2 is down")
		}
		f.Await("a term", func() bool { return d.Config.Served(f.Nodes[0].Engine.Reports(f.Ctx, d.ID, d.Config)) })
		end := &state.StreamMoved{ID: d.ID, From: d.Config.Number, Members: d.Config.Members} // as release 0.2 would
		if _, err := f.Catalogs[0].Propose(f.Ctx, "alter", end); err != nil {
			t.Fatal(err)
		}

		if _, err := f.Catalogs[0].Statements.ChangeNode(f.Ctx, "n5", state.NodeDropped, true); err != nil {
			t.Fatal(err)
		}
		s := f.Agree()
		if unmoved, _ := s.Stream("unmoved"); unmoved.Config.Number == 1 && unmoved.Backfill.Open {
			t.Error("a stream whose members have never changed is not complete")
		}
		if !slices.ContainsFunc(s.StillNeeded(f.Nodes[0].Peer.ID), func(needed state.Desc) bool { return needed.ID == d.ID }) {
			t.Error("the copy on n1 is not needed, although n2 is down")
		}
		f.Start(1)
		f.WantEntries(0, f.AwaitComplete(0, "s", 3), "a", "b")
	})
}
