package catalog_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// A stream that has lost two of three replicas goes on with the last one. The lost ones must not count when they
// come back, although their logs are of a greater term.
func TestRecoverStream(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5)
	d, _, err := f.catalogs[0].CreateStream(f.ctx, state.CreateRequest{Name: "s", Members: []string{"n1", "n2", "n3"}})
	if err != nil {
		t.Fatal(err)
	}
	f.agree()
	f.append(3, d, "known", "to all")
	f.copied(d.ID, d.Config, 2)
	f.kill(0)
	f.append(3, d, "lost")
	f.kill(1)
	f.kill(2)
	f.start(0)

	if d, err = f.catalogs[3].RecoverStream(f.ctx, d, []replication.NodeID{f.Nodes[0].Peer.ID}); err != nil {
		t.Fatal(err)
	}
	f.append(3, d, "new")
	for {
		_, err = f.catalogs[3].MoveStream(f.ctx, "s", state.Placement{Members: []string{"n1", "n2", "n3"}})
		if engine.KindOf(err) != engine.KindMoving {
			break
		}
		_, _ = f.catalogs[3].CancelMove(f.ctx, "s", nil) // the planner was faster
	}
	if err != nil {
		t.Fatal(err)
	}
	f.start(1)
	f.start(2)
	f.await("three replicas", func() bool {
		d, _ = f.catalogs[3].Snapshot().Stream("s")
		return d.Config.Old == nil && len(d.Config.Members) == 3 && d.Recovery.TargetReplicas == 0
	})
	f.append(4, d, "end")
	for i := range f.Nodes {
		if got, want := f.read(i, d), []string{"known", "to all", "new", "end"}; !slices.Equal(got, want) {
			t.Errorf("n%d reads %q, not %q", i+1, got, want)
		}
	}
}

// copied waits until all replicas of a stream have its entries up to last. One that is behind may jump over
// entries and fetch them later. If the others were lost before that, so would the entries be.
func (f *fixture) copied(id replication.StreamID, config replication.Configuration, last replication.EntryID) {
	f.t.Helper()
	f.await("copies of everything", func() bool {
		reports := f.Nodes[3].Engine.Reports(f.ctx, id, config)
		for _, r := range reports {
			if r.Status.Flush < last || r.Status.Missing > 0 {
				return false
			}
		}
		for _, n := range f.Nodes {
			if id == replication.SystemStream && config.Has(n.Peer.ID) { // a recovery undoes a CREATE above the stored commit
				if log, _, err := n.Store.Load(id); err != nil || log.Commit < last {
					return false
				}
			}
		}
		return len(reports) == len(config.Members)
	})
}

func (f *fixture) await(what string, is func() bool) {
	f.t.Helper()
	for !is() {
		if f.ctx.Err() != nil {
			f.t.Fatalf("not in time: %s", what)
		}
	}
}

// append claims a stream on node i, appends texts and releases it.
func (f *fixture) append(i int, d state.Desc, texts ...string) {
	f.t.Helper()
	claim, err := f.Nodes[i].Engine.Claim(f.ctx, engine.ClaimRequest{Stream: d.ID, Config: d.Config, Lease: time.Second})
	for _, text := range texts {
		if err != nil {
			break
		}
		done := make(chan error, 1)
		err = claim.Append(f.ctx, engine.AppendRequest{Payloads: [][]byte{[]byte(text)}}, func(r engine.AppendResult) { done <- r.Err })
		if err == nil {
			err = <-done
		}
	}
	if err == nil {
		err = claim.Release(f.ctx)
	}
	if err != nil {
		f.t.Fatal(err)
	}
}

// read returns all entries of a stream as node i reads them.
func (f *fixture) read(i int, d state.Desc) (texts []string) {
	f.t.Helper()
	if _, err := f.Nodes[i].Engine.ReadPoint(f.ctx, d.ID, d.Config); err != nil {
		f.t.Fatal(err)
	}
	scan, err := f.Nodes[i].Engine.Read(f.ctx, engine.ReadRequest{Stream: d.ID, Config: d.Config})
	if err != nil {
		f.t.Fatal(err)
	}
	defer scan.Close()
	for scan.Next(f.ctx) {
		texts = append(texts, string(scan.Entry().Data))
	}
	if err := scan.Err(); err != nil {
		f.t.Fatal(err)
	}
	return texts
}

// A cluster that has lost three of its five nodes goes on with the two others. The catalog is that of
// the node which was recovered. The other one had heard of a later change, and must forget it.
func TestRecoverCluster(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5)
	kept := f.create(0, "kept")
	f.append(0, kept, "a", "b")
	f.copied(kept.ID, kept.Config, 2)
	all := f.agree()
	f.copied(replication.SystemStream, all.System(), all.Version())
	f.kill(0)
	lost := f.create(1, "lost")
	if s, err := f.catalogs[1].Refresh(f.ctx); err != nil || s.Len() != 2 {
		t.Fatal(s.Len(), err)
	}
	f.close(1) // saves its catalog
	for i := 1; i < 5; i++ {
		f.kill(i)
	}
	f.recoverOn(0, 2, 3, 4)
	f.open(0)
	f.start(1)
	again := f.create(0, "lost")
	if again.ID <= lost.ID {
		t.Errorf("stream %d has an id that was used before the recovery", again.ID)
	}
	s, err := f.catalogs[0].Refresh(f.ctx)
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range s.Nodes()[:2] {
		if s.StateOf(n.ID) != state.NodeActive {
			t.Errorf("node %s is %v", n.Name, s.StateOf(n.ID))
		}
	}
	f.await("two replicas of everything", func() bool {
		s = f.catalogs[1].Snapshot()
		kept, _ = s.Stream("kept")
		return len(s.System().Members) == 2 && s.System().Old == nil && len(kept.Config.Members) == 2 && kept.Config.Old == nil
	})
	f.append(1, kept, "c")
	f.kill(0)
	f.start(0)
	for i := range 2 {
		if got, want := f.read(i, kept), []string{"a", "b", "c"}; !slices.Equal(got, want) {
			t.Errorf("n%d reads %q, not %q", i+1, got, want)
		}
	}
}

// All three nodes with the catalog are lost. The cluster goes on with what another node had saved of it. n5 knows a
// later change, which it must forget.
func TestRecoverWithoutCatalog(t *testing.T) {
	t.Parallel()
	f := foundedBy(t, 5, 3, 0)
	if err := f.catalogs[0].SizeSystem(f.ctx, 3); err != nil {
		t.Fatal(err)
	}
	f.join(3, 0)
	f.join(4, 0)
	f.create(0, "kept")
	kept := f.move("kept", "n2", "n3", "n4")
	f.append(3, kept, "a", "b")
	f.copied(kept.ID, kept.Config, 2)
	f.agree()
	f.close(3) // saves its catalog
	f.create(0, "lost")
	f.agree()
	f.close(4)
	for i := range 5 {
		f.kill(i)
	}
	f.recoverOn(3, 0, 1, 2)
	f.open(3)
	f.start(4)
	f.create(4, "new")
	f.await("two replicas of everything", func() bool {
		s := f.catalogs[4].Snapshot()
		kept, _ = s.Stream("kept")
		_, forgotten := s.Stream("lost")
		return !forgotten && len(s.System().Members) == 2 && s.System().Old == nil && len(kept.Config.Members) == 2 && kept.Config.Old == nil
	})
	f.append(4, kept, "c")
	f.kill(3)
	f.start(3)
	for _, i := range []int{3, 4} {
		if got, want := f.read(i, kept), []string{"a", "b", "c"}; !slices.Equal(got, want) {
			t.Errorf("n%d reads %q, not %q", i+1, got, want)
		}
	}
}

// Only one copy of the catalog may count. A second node that was recovered by mistake must follow the first.
func TestRecoverTwoNodes(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5)
	f.refused = make(chan error, 1)
	f.create(0, "s")
	all := f.agree()
	f.copied(replication.SystemStream, all.System(), all.Version())
	for i := range 5 {
		f.kill(i)
	}
	f.recoverOn(0, 2, 3, 4)
	f.open(0)
	<-f.catalogs[0].CaughtUp()
	f.recoverOn(1, 2, 3, 4)
	f.open(1)
	if err := <-f.refused; !strings.Contains(err.Error(), "goes on with the catalog of another node") {
		t.Fatal(err)
	}
	f.kill(1)
	f.start(1)
	f.create(1, "second")
	f.await("all streams on both nodes", func() bool {
		return f.catalogs[0].Snapshot().Len() == 2 && f.catalogs[1].Snapshot().Len() == 2
	})
}

// recoverOn makes node i, which is stopped, go on without lost ones, and starts its engine.
func (f *fixture) recoverOn(i int, lost ...int) {
	f.t.Helper()
	var ids []replication.NodeID
	for _, n := range lost {
		ids = append(ids, f.Nodes[n].Peer.ID)
	}
	n := f.Nodes[i]
	n.Start()
	var founders []state.Node
	for _, n := range f.Nodes[:f.founders] {
		founders = append(founders, state.Node{ID: n.Peer.ID, Name: n.Peer.Name})
	}
	s, err := catalog.Inspect(n.Store, n.Store, founders)
	if err == nil {
		err = catalog.Recover(s, n.Store, n.Peer.ID, ids, nil, rand.Uint64())
	}
	if err != nil {
		f.t.Fatal(err)
	}
}
