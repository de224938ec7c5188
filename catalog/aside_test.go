package catalog_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// placed creates stream s on some nodes, with entries that all of them have.
func (f *fixture) placed(members []string, texts ...string) state.Desc {
	f.t.Helper()
	d, _, err := f.catalogs[0].CreateStream(f.ctx, state.CreateRequest{Name: "s", Members: members, Lease: state.LeaseMin})
	if err != nil {
		f.t.Fatal(err)
	}
	f.agree()
	f.append(3, d, texts...)
	f.copied(d.ID, d.Config, replication.EntryID(len(texts)))
	return d
}

// settled waits until a stream has all its members, and node i knows that they are complete.
func (f *fixture) settled(i int, name string, members int) (d state.Desc) {
	f.t.Helper()
	f.await("complete members", func() bool {
		d, _ = f.catalogs[i].Snapshot().Stream(name)
		return d.Config.Old == nil && len(d.Config.Members) == members && !d.Backfill.Open && !d.IsRecovering()
	})
	return d
}

func (f *fixture) wantEntries(i int, d state.Desc, want ...string) {
	f.t.Helper()
	if got := f.read(i, d); !slices.Equal(got, want) {
		f.t.Errorf("n%d reads %q, not %q", i+1, got, want)
	}
}

// A node that has left must keep its copy while a member is down, whatever the others have.
func TestFormerMemberKeepsCopy(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5)
	d := f.placed([]string{"n1", "n2", "n3"}, "a", "b")
	f.kill(1)
	d = f.move("s", "n2", "n3", "n4")
	former := f.Nodes[0]
	f.await("a copy that is set aside", func() bool { return !former.Engine.Hosts(d.ID) && former.Engine.Keeps(d.ID) })
	if lent := f.catalogs[0].Snapshot().StillNeeded(former.Peer.ID); len(lent) != 1 {
		t.Errorf("the catalog says that the members need %d copies of n1", len(lent))
	}
	if left := f.catalogs[0].Snapshot().Without([]replication.NodeID{f.Nodes[2].Peer.ID}); len(left.Partial) != 1 {
		t.Errorf("the loss of a member is said to lose nothing while the others copy: %+v", left)
	}
	if settled, err := former.Engine.DeleteCopied(f.ctx, d.ID, engine.Successors{Config: d.Config, Point: 2}); settled || err != nil || !former.Engine.Keeps(d.ID) {
		t.Fatalf("n1 gives up its copy while n2 is down: %v", err)
	}

	f.start(1)
	f.settled(0, "s", 3)
	f.await("the deletion of the copy", func() bool { return !former.Engine.Keeps(d.ID) })
	f.wantEntries(0, d, "a", "b")
}

// The copy of a node that was taken for lost has entries that the stream lacks. They must stay when the node becomes a member
// again, and after a restart, until an operator discards them. A void copy without such entries goes by itself.
func TestVoidCopyStays(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5)
	d := f.placed([]string{"n1", "n2", "n3"}, "known")
	f.kill(0)
	f.append(3, d, "lost")
	f.kill(1)
	f.kill(2)
	f.start(0)
	d, err := f.catalogs[3].RecoverStream(f.ctx, d, []replication.NodeID{f.Nodes[0].Peer.ID})
	if err != nil {
		t.Fatal(err)
	}
	f.append(3, d, "new")
	f.start(1)
	f.start(2)
	f.settled(0, "s", 3)
	f.move("s", "n1", "n2", "n3")
	d = f.settled(1, "s", 3)
	f.kill(1)
	f.start(1)
	s := f.agree()
	f.wantEntries(1, d, "known", "new")

	n2, _ := s.Node("n2")
	if got := f.catalogs[0].SetAside(f.ctx, s, nil)[n2.ID][d.ID]; len(got) != 1 || !got[0].Void || got[0].Tail != 2 {
		t.Fatalf("n2 keeps %+v", got)
	}
	if got, want := f.readAside(1, d), []string{"known", "lost"}; !slices.Equal(got, want) {
		t.Errorf("the void copy has %q, not %q", got, want)
	}
	if err := f.catalogs[0].DiscardCopy(f.ctx, s, n2, d.ID); err != nil || f.Nodes[1].Engine.Keeps(d.ID) {
		t.Fatalf("the copy is not discarded: %v", err)
	}
	wantKind(t, f.catalogs[0].DiscardCopy(f.ctx, s, n2, d.ID), engine.KindInvalid)
	f.wantEntries(1, d, "known", "new")
}

// A node that two recoveries have given up has two void copies, and only the newer can be read. Discarding that one must
// not delete the other unseen.
func TestDiscardOneOfTwoCopies(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5)
	d := f.placed([]string{"n1", "n2", "n3"}, "known")
	for _, lost := range []string{"first", "second"} {
		f.kill(0)
		f.append(3, d, lost)
		f.kill(1)
		f.kill(2)
		f.start(0)
		if _, err := f.catalogs[3].RecoverStream(f.ctx, d, []replication.NodeID{f.Nodes[0].Peer.ID}); err != nil {
			t.Fatal(err)
		}
		f.start(1)
		f.start(2)
		f.agree()
		f.settled(0, "s", 3)
		f.move("s", "n1", "n2", "n3")
		d = f.settled(0, "s", 3)
		f.agree()
	}
	s := f.agree()
	n2, _ := s.Node("n2")
	for _, lost := range []string{"second", "first"} {
		if got, want := f.readAside(1, d), []string{"known", lost}; !slices.Equal(got, want) {
			t.Fatalf("the void copy has %q, not %q", got, want)
		}
		if err := f.catalogs[0].DiscardCopy(f.ctx, s, n2, d.ID); err != nil {
			t.Fatal(err)
		}
	}
	if f.Nodes[1].Engine.Keeps(d.ID) {
		t.Error("a copy is left")
	}
}

// A survivor of a recovery has the configuration from before it. If it ran after a restart, before its node has read the
// catalog, it would take entries and trims from void replicas.
func TestSurvivorStaysFrozen(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5)
	d := f.placed([]string{"n1", "n2", "n3"}, "a", "b")
	f.kill(1)
	d = f.move("s", "n2", "n3", "n4")
	f.await("a former copy", func() bool { return !f.Nodes[0].Engine.Hosts(d.ID) })
	d, _ = f.agree().Stream("s")

	ctx, cancel := context.WithCancel(f.ctx)
	c, survivors, ended := f.catalogs[4], f.ids()[:3], make(chan struct{})
	go func() {
		defer close(ended)
		_, _ = c.RecoverStream(ctx, d, survivors) // it waits for n2
	}()
	const former, member = 0, 2
	for _, i := range []int{former, member} {
		f.await("the gathering", func() bool { now, _ := f.catalogs[i].Snapshot().Stream("s"); return now.IsRecovering() })
	}
	cancel()
	<-ended
	for _, i := range []int{former, member} {
		f.kill(i)
		f.Nodes[i].Start()
		if e := f.Nodes[i].Engine; e.Hosts(d.ID) || !e.Keeps(d.ID) {
			t.Errorf("the copy on n%d is not set aside after a restart", i+1)
		}
		f.open(i)
	}

	f.start(1)
	f.wantEntries(4, f.settled(4, "s", 3), "a", "b")
}

// readAside returns the entries of the copy that is set aside on node i.
func (f *fixture) readAside(i int, d state.Desc) (texts []string) {
	f.t.Helper()
	scan, err := f.Nodes[i].Engine.Read(f.ctx, engine.ReadRequest{Stream: d.ID, Local: true, Aside: true})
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

// The recovered catalog knows neither that a stream has moved, nor that another was created. The remaining node that has
// their entries must not lose them, and until it is there, no writer may continue the old log.
func TestRecoverOldCatalog(t *testing.T) {
	t.Parallel()
	f := foundedBy(t, 4, 3, 0)
	f.join(3, 0)
	f.placed([]string{"n1", "n2", "n3"}, "before")
	all := f.agree()
	f.copied(replication.SystemStream, all.System(), all.Version())
	f.kill(0)
	if _, err := f.catalogs[1].MoveStream(f.ctx, "s", state.Placement{Members: []string{"n2", "n3", "n4"}}); err != nil {
		t.Fatal(err)
	}
	moved := f.settled(3, "s", 3)
	f.append(3, moved, "after")
	f.copied(moved.ID, moved.Config, 2)
	unknown, _, err := f.catalogs[3].CreateStream(f.ctx, state.CreateRequest{Name: "unknown", Members: []string{"n4"}})
	if err != nil {
		t.Fatal(err)
	}
	f.append(3, unknown, "found")
	for i := 1; i < 4; i++ {
		f.kill(i)
	}
	f.recoverOn(0, 1, 2)
	f.open(0)
	_, _, err = f.catalogs[0].Claim(f.ctx, "s", engine.Wait, nil)
	wantKind(t, err, engine.KindNoQuorum)
	if _, err := f.catalogs[0].ChangeNode(f.ctx, "n4", state.NodeDropped, false); engine.KindOf(err) != engine.KindNodeInUse {
		t.Fatalf("the node for which the recovery waits is dropped without force: %v", err)
	}
	if len(f.catalogs[0].Snapshot().StillNeeded(f.Nodes[3].Peer.ID)) != 1 {
		t.Error("the node for which the recovery waits would count as drained")
	}

	f.start(3)
	f.wantEntries(0, f.settled(0, "s", 2), "before", "after")
	f.wantEntries(0, f.settled(0, fmt.Sprint("lost_and_found_", unknown.ID), 1), "found")
}

// A node without replicas may have the only copy of acknowledged entries. It must not be dropped unawares.
func TestDropNodeWithVoidCopy(t *testing.T) {
	f := foundedBy(t, 4, 3, 0)
	f.join(3, 0)
	d := f.placed([]string{"n1", "n2", "n4"}, "known")
	f.kill(0)
	f.append(3, d, "lost")
	f.kill(3)
	f.start(0)
	c := f.catalogs[0]
	if _, err := c.RecoverStream(f.ctx, d, []replication.NodeID{f.Nodes[0].Peer.ID}); err != nil {
		t.Fatal(err)
	}
	if _, err := c.ChangeNode(f.ctx, "n4", state.NodeDraining, false); err != nil {
		t.Fatal(err)
	}
	f.start(3)
	f.settled(0, "s", 3)
	s := f.agree()
	n4, _ := s.Node("n4")
	f.await("a connection", func() bool { return f.alive(0)(n4.ID) })
	_, err := c.ChangeNode(f.ctx, "n4", state.NodeDropped, false)
	if e := wantKind(t, err, engine.KindNodeInUse); e.Hint != catalog.HintOrphaned {
		t.Fatal(e.Detail)
	}
	if err := c.DiscardCopy(f.ctx, s, n4, d.ID); err != nil {
		t.Fatal(err)
	}
	f.close(3)
	if _, err := c.ChangeNode(f.ctx, "n4", state.NodeDropped, false); err != nil {
		t.Fatal(err)
	}
}
