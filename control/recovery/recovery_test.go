package recovery_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/control/controltest"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
)

// A stream that has lost two of three replicas goes on with the last one. The lost ones must not count when they
// come back, although their logs are of a greater term.
func TestRecoverStream(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := controltest.New(t, 5)
		d, _, err := f.Catalogs[0].Statements.CreateStream(f.Ctx, state.CreateRequest{Name: "s", Members: []string{"n1", "n2", "n3"}})
		if err != nil {
			t.Fatal(err)
		}
		f.Agree()
		f.Append(3, d, "known", "to all")
		f.AwaitCopied(d.ID, d.Config, 2)
		f.Kill(0)
		f.Append(3, d, "lost")
		f.Kill(1)
		f.Kill(2)
		f.Start(0)

		if d, err = f.Catalogs[3].Statements.RecoverStream(f.Ctx, d, []replication.NodeID{f.Nodes[0].Peer.ID}); err != nil {
			t.Fatal(err)
		}
		f.Append(3, d, "new")
		for {
			_, err = f.Catalogs[3].Statements.AlterStream(f.Ctx, catalog.AlterRequest{Name: "s", Place: &state.Placement{Members: []string{"n1", "n2", "n3"}}})
			if engine.KindOf(err) != engine.KindMoving {
				break
			}
			_, _ = f.Catalogs[3].Statements.CancelMove(f.Ctx, state.Ref{Name: "s"}, nil) // the planner was faster
			<-time.After(time.Millisecond)
		}
		if err != nil {
			t.Fatal(err)
		}
		f.Start(1)
		f.Start(2)
		f.Await("three replicas", func() bool {
			d, _ = f.Catalogs[3].Snapshot().Stream("s")
			return d.Config.Old == nil && len(d.Config.Members) == 3 && d.Recovery.TargetReplicas == 0
		})
		f.Append(4, d, "end")
		for i := range f.Nodes {
			if got, want := f.Read(i, d), []string{"known", "to all", "new", "end"}; !slices.Equal(got, want) {
				t.Errorf("n%d reads %q, not %q", i+1, got, want)
			}
		}
	})
}

// A cluster that has lost three of its five nodes goes on with the two others. The catalog is that of
// the node which was recovered. The other one had heard of a later change, and must forget it.
func TestRecoverCluster(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := controltest.New(t, 5)
		kept := f.Create(0, "kept")
		f.Append(0, kept, "a", "b")
		f.AwaitCopied(kept.ID, kept.Config, 2)
		all := f.Agree()
		f.AwaitCopied(replication.SystemStream, all.System(), all.Version())
		f.Kill(0)
		lost := f.Create(1, "lost")
		if s, err := f.Catalogs[1].Refresh(f.Ctx); err != nil || s.Len() != 2 {
			t.Fatal(s.Len(), err)
		}
		f.Close(1) // saves its catalog
		for i := 1; i < 5; i++ {
			f.Kill(i)
		}
		f.RecoverOn(0, 2, 3, 4)
		f.Open(0)
		f.Start(1)
		again := f.Create(0, "lost")
		if again.ID <= lost.ID {
			t.Errorf("stream %d has an id that was used before the recovery", again.ID)
		}
		s, err := f.Catalogs[0].Refresh(f.Ctx)
		if err != nil {
			t.Fatal(err)
		}
		for _, n := range s.Nodes()[:2] {
			if s.StateOf(n.ID) != state.NodeActive {
				t.Errorf("node %s is %v", n.Name, s.StateOf(n.ID))
			}
		}
		f.Await("two replicas of everything", func() bool {
			s = f.Catalogs[1].Snapshot()
			kept, _ = s.Stream("kept")
			return len(s.System().Members) == 2 && s.System().Old == nil && len(kept.Config.Members) == 2 && kept.Config.Old == nil
		})
		f.Append(1, kept, "c")
		f.Kill(0)
		f.Start(0)
		for i := range 2 {
			if got, want := f.Read(i, kept), []string{"a", "b", "c"}; !slices.Equal(got, want) {
				t.Errorf("n%d reads %q, not %q", i+1, got, want)
			}
		}
	})
}

// All three nodes with the catalog are lost. The cluster goes on with what another node had saved of it. n5 knows a
// later change, which it must forget.
func TestRecoverWithoutCatalog(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := controltest.FoundedBy(t, 5, 3, 0)
		if err := f.Catalogs[0].Statements.SizeSystem(f.Ctx, 3); err != nil {
			t.Fatal(err)
		}
		f.Join(3, 0)
		f.Join(4, 0)
		f.Create(0, "kept")
		kept := f.Move("kept", "n2", "n3", "n4")
		f.Append(3, kept, "a", "b")
		f.AwaitCopied(kept.ID, kept.Config, 2)
		f.Agree()
		f.Close(3) // saves its catalog
		f.Create(0, "lost")
		f.Agree()
		f.Close(4)
		for i := range 5 {
			f.Kill(i)
		}
		f.RecoverOn(3, 0, 1, 2)
		f.Open(3)
		f.Start(4)
		f.Create(4, "new")
		f.Await("two replicas of everything", func() bool {
			s := f.Catalogs[4].Snapshot()
			kept, _ = s.Stream("kept")
			_, forgotten := s.Stream("lost")
			return !forgotten && len(s.System().Members) == 2 && s.System().Old == nil && len(kept.Config.Members) == 2 && kept.Config.Old == nil
		})
		f.Append(4, kept, "c")
		f.Kill(3)
		f.Start(3)
		for _, i := range []int{3, 4} {
			if got, want := f.Read(i, kept), []string{"a", "b", "c"}; !slices.Equal(got, want) {
				t.Errorf("n%d reads %q, not %q", i+1, got, want)
			}
		}
	})
}

// Only one copy of the catalog may count. A second node that was recovered by mistake must follow the first.
func TestRecoverTwoNodes(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := controltest.New(t, 5)
		f.Refused = make(chan error, 1)
		f.Create(0, "s")
		all := f.Agree()
		f.AwaitCopied(replication.SystemStream, all.System(), all.Version())
		for i := range 5 {
			f.Kill(i)
		}
		f.RecoverOn(0, 2, 3, 4)
		f.Open(0)
		<-f.Catalogs[0].CaughtUp()
		f.RecoverOn(1, 2, 3, 4)
		f.Open(1)
		if err := <-f.Refused; !strings.Contains(err.Error(), "goes on with the catalog of another node") {
			t.Fatal(err)
		}
		f.Kill(1)
		f.Start(1)
		f.Create(1, "second")
		f.Await("all streams on both nodes", func() bool {
			return f.Catalogs[0].Snapshot().Len() == 2 && f.Catalogs[1].Snapshot().Len() == 2
		})
	})
}

// The writer of the catalog may have kept running. It can commit nothing, so its lease must not hold up the recovery.
func TestRecoverClusterBesideWriter(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := controltest.New(t, 5)
		d := f.Create(0, "s")
		all := f.Agree()
		f.AwaitCopied(replication.SystemStream, all.System(), all.Version())
		log, _, err := f.Nodes[0].Store.Load(replication.SystemStream)
		if err != nil {
			t.Fatal(err)
		}
		writer := slices.Index(f.IDs(), log.State.Claim.Node)
		var others []int
		for i := range f.Nodes {
			if i != writer {
				others = append(others, i)
				f.Kill(i)
			}
		}
		f.RecoverOn(others[0], others[1:]...)
		f.Open(others[0])
		for _, i := range []int{others[0], writer} {
			f.Await("the recovered catalog", func() bool { s := f.Catalogs[i].Snapshot(); return s.Has(d.ID) && len(s.Remaining()) == 2 })
		}
	})
}
