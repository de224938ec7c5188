package recovery_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/catalogtest"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/control/controltest"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
)

// The copy of a node that was taken for lost has entries that the stream lacks. They must stay when the node becomes a member
// again, and after a restart, until an operator discards them. A void copy without such entries goes by itself.
func TestVoidCopyStays(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := controltest.New(t, 5)
		d := f.Place([]string{"n1", "n2", "n3"}, "known")
		f.Kill(0)
		f.Append(3, d, "lost")
		f.Kill(1)
		f.Kill(2)
		f.Start(0)
		d, err := f.Catalogs[3].Statements.RecoverStream(f.Ctx, d, []replication.NodeID{f.Nodes[0].Peer.ID})
		if err != nil {
			t.Fatal(err)
		}
		f.Append(3, d, "new")
		f.Start(1)
		f.Start(2)
		f.AwaitComplete(0, "s", 3)
		f.Move("s", "n1", "n2", "n3")
		d = f.AwaitComplete(1, "s", 3)
		f.Kill(1)
		f.Start(1)
		s := f.Agree()
		f.WantEntries(1, d, "known", "new")

		n2, _ := s.Node("n2")
		f.Await("n2 answers n1 again", func() bool { return f.Catalogs[0].Copies.SetAside(f.Ctx, s, nil)[n2.ID] != nil })
		if got := f.Catalogs[0].Copies.SetAside(f.Ctx, s, nil)[n2.ID][d.ID]; len(got) != 1 || !got[0].Void || got[0].Tail != 2 {
			t.Fatalf("n2 keeps %+v", got)
		}
		if got, want := readAside(f, 1, d), []string{"known", "lost"}; !slices.Equal(got, want) {
			t.Errorf("the void copy has %q, not %q", got, want)
		}
		if err := f.Catalogs[0].Copies.Discard(f.Ctx, s, n2, d.ID); err != nil || f.Nodes[1].Engine.Replicas.HasCopy(d.ID) {
			t.Fatalf("the copy is not discarded: %v", err)
		}
		catalogtest.WantKind(t, f.Catalogs[0].Copies.Discard(f.Ctx, s, n2, d.ID), engine.KindInvalid)
		f.WantEntries(1, d, "known", "new")
	})
}

// A node that two recoveries have given up has two void copies, and only the newer can be read. Discarding that one must
// not delete the other unseen.
func TestDiscardOneOfTwoCopies(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := controltest.New(t, 5)
		d := f.Place([]string{"n1", "n2", "n3"}, "known")
		for _, lost := range []string{"first", "second"} {
			f.Kill(0)
			f.Append(3, d, lost)
			f.Kill(1)
			f.Kill(2)
			f.Start(0)
			if _, err := f.Catalogs[3].Statements.RecoverStream(f.Ctx, d, []replication.NodeID{f.Nodes[0].Peer.ID}); err != nil {
				t.Fatal(err)
			}
			f.Start(1)
			f.Start(2)
			f.Agree()
			f.AwaitComplete(0, "s", 3)
			f.Move("s", "n1", "n2", "n3")
			d = f.AwaitComplete(0, "s", 3)
			f.Agree()
		}
		s := f.Agree()
		n2, _ := s.Node("n2")
		for _, lost := range []string{"second", "first"} {
			if got, want := readAside(f, 1, d), []string{"known", lost}; !slices.Equal(got, want) {
				t.Fatalf("the void copy has %q, not %q", got, want)
			}
			if err := f.Catalogs[0].Copies.Discard(f.Ctx, s, n2, d.ID); err != nil {
				t.Fatal(err)
			}
		}
		if f.Nodes[1].Engine.Replicas.HasCopy(d.ID) {
			t.Error("a copy is left")
		}
	})
}

// A survivor of a recovery has the configuration from before it. If it ran after a restart, before its node has read the
// catalog, it would take entries and trims from void replicas.
func TestSurvivorStaysFrozen(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := controltest.New(t, 5)
		d := f.Place([]string{"n1", "n2", "n3"}, "a", "b")
		f.Kill(1)
		d = f.Move("s", "n2", "n3", "n4")
		f.Await("a former copy", func() bool { return !f.Nodes[0].Engine.Replicas.Hosts(d.ID) })
		d, _ = f.Agree().Stream("s")

		ctx, cancel := context.WithCancel(f.Ctx)
		c, survivors, ended := f.Catalogs[4], f.IDs()[:3], make(chan struct{})
		go func() {
			defer close(ended)
			_, _ = c.Statements.RecoverStream(ctx, d, survivors) // it waits for n2
		}()
		const former, member = 0, 2
		for _, i := range []int{former, member} {
			f.Await("the start of the recovery", func() bool { now, _ := f.Catalogs[i].Snapshot().Stream("s"); return now.IsRecovering() })
		}
		cancel()
		<-ended
		for _, i := range []int{former, member} {
			f.Kill(i)
			f.Nodes[i].Start()
			if e := f.Nodes[i].Engine; e.Replicas.Hosts(d.ID) || !e.Replicas.HasCopy(d.ID) {
				t.Errorf("the copy on n%d is not set aside after a restart", i+1)
			}
			f.Open(i)
		}

		f.Start(1)
		f.WantEntries(4, f.AwaitComplete(4, "s", 3), "a", "b")
	})
}

// readAside returns the entries of the copy that is set aside on node i.
func readAside(f *catalogtest.Cluster, i int, d state.Desc) (texts []string) {
	f.T.Helper()
	scan, err := f.Nodes[i].Engine.Read(f.Ctx, engine.ReadRequest{Stream: d.ID, Local: true, Aside: true})
	if err != nil {
		f.T.Fatal(err)
	}
	defer scan.Close()
	for scan.Next(f.Ctx) {
		texts = append(texts, string(scan.Entry().Data))
	}
	if err := scan.Err(); err != nil {
		f.T.Fatal(err)
	}
	return texts
}

// The recovered catalog knows neither that a stream has moved, nor that another was created. The remaining node that has
// their entries must not lose them, and until it is there, no writer may continue the old log.
func TestRecoverOldCatalog(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := controltest.FoundedBy(t, 4, 3, 0)
		f.Join(3, 0)
		f.Place([]string{"n1", "n2", "n3"}, "before")
		all := f.Agree()
		f.AwaitCopied(replication.SystemStream, all.System(), all.Version())
		f.Kill(0)
		if _, err := f.Catalogs[1].Statements.AlterStream(f.Ctx, catalog.AlterRequest{Name: "s", Place: &state.Placement{Members: []string{"n2", "n3", "n4"}}}); err != nil {
			t.Fatal(err)
		}
		moved := f.AwaitComplete(3, "s", 3)
		f.Append(3, moved, "after")
		f.AwaitCopied(moved.ID, moved.Config, 2)
		unknown, _, err := f.Catalogs[3].Statements.CreateStream(f.Ctx, state.CreateRequest{Name: "unknown", Members: []string{"n4"}})
		if err != nil {
			t.Fatal(err)
		}
		f.Append(3, unknown, "found")
		for i := 1; i < 4; i++ {
			f.Kill(i)
		}
		f.RecoverOn(0, 1, 2)
		f.Open(0)
		_, _, err = f.Catalogs[0].Statements.Claim(f.Ctx, state.Ref{Name: "s"}, engine.Wait, nil)
		catalogtest.WantKind(t, err, engine.KindNoQuorum)
		if _, err := f.Catalogs[0].Statements.ChangeNode(f.Ctx, "n4", state.NodeDropped, false); engine.KindOf(err) != engine.KindNodeInUse {
			t.Fatalf("the node for which the recovery waits is dropped without force: %v", err)
		}
		if len(f.Catalogs[0].Snapshot().StillNeeded(f.Nodes[3].Peer.ID)) != 1 {
			t.Error("the node for which the recovery waits would count as drained")
		}

		f.Start(3)
		f.WantEntries(0, f.AwaitComplete(0, "s", 2), "before", "after")
		f.WantEntries(0, f.AwaitComplete(0, fmt.Sprint("lost_and_found_", unknown.ID), 1), "found")
	})
}

// A node without replicas may have the only copy of acknowledged entries. It must not be dropped unawares.
func TestDropNodeWithVoidCopy(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := controltest.FoundedBy(t, 4, 3, 0)
		f.Join(3, 0)
		d := f.Place([]string{"n1", "n2", "n4"}, "known")
		f.Kill(0)
		f.Append(3, d, "lost")
		f.Kill(3)
		f.Start(0)
		c := f.Catalogs[0]
		if _, err := c.Statements.RecoverStream(f.Ctx, d, []replication.NodeID{f.Nodes[0].Peer.ID}); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Statements.ChangeNode(f.Ctx, "n4", state.NodeDraining, false); err != nil {
			t.Fatal(err)
		}
		f.AwaitComplete(0, "s", 3)
		s := f.Agree()
		n4, _ := s.Node("n4")
		f.Start(3) // it has yet to learn of the recovery, and to set its copy aside
		f.Await("a connection", func() bool { return f.Alive(0)(n4.ID) })
		_, err := c.Statements.ChangeNode(f.Ctx, "n4", state.NodeDropped, false)
		if e := catalogtest.WantKind(t, err, engine.KindNodeInUse); e.Hint != catalog.HintOrphaned {
			t.Fatal(e.Detail)
		}
		if err := c.Copies.Discard(f.Ctx, s, n4, d.ID); err != nil {
			t.Fatal(err)
		}
		f.Close(3)
		if _, err := c.Statements.ChangeNode(f.Ctx, "n4", state.NodeDropped, false); err != nil {
			t.Fatal(err)
		}
	})
}
