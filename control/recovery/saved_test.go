package recovery_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/control/controltest"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
)

// A cluster grows from one node to two, and only the first keeps the catalog. If that is lost and the second crashes,
// the second must know the streams of which it has replicas: those from before it joined at once, later ones soon.
func TestRecoverFromJoinedNode(t *testing.T) {
	t.Parallel()
	for name, pause := range map[string]time.Duration{"before": time.Hour, "after": time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			enginetest.Run(t, func(t *testing.T) {
				f := controltest.FoundedBy(t, 2, 1, 0)
				f.SavePause = pause
				f.Agree()
				create := func(name string) {
					if _, _, err := f.Catalogs[0].Statements.CreateStream(f.Ctx, state.CreateRequest{Name: name, Members: []string{"n1"}}); err != nil {
						t.Fatal(err)
					}
				}
				create("before")
				f.Join(1, 0)
				create("after")
				f.Move(name, "n1", "n2")
				d := f.AwaitComplete(1, name, 2)
				f.Append(1, d, "a", "b")
				f.Await("the saved description", func() bool {
					s, err := catalog.Inspect(f.Nodes[1].Store, f.Nodes[1].Store, nil)
					_, saved := s.Stream(name)
					return err == nil && saved
				})
				f.Kill(1)
				f.Kill(0)
				f.RecoverOn(1, 0)
				f.Open(1)
				<-f.Catalogs[1].CaughtUp()
				f.WantEntries(1, f.AwaitComplete(1, name, 1), "a", "b")
			})
		})
	}
}

// A node saves the recovered catalog before it has told the others what its own knew. A crash in between must not
// lose that.
func TestUndoneCatalogSurvivesCrash(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := controltest.FoundedBy(t, 2, 1, 0)
		f.Join(1, 0)
		f.Agree()
		f.Close(1) // saves a catalog without the stream
		old, _, err := f.Nodes[1].Store.Meta("catalog")
		if err != nil {
			t.Fatal(err)
		}
		f.Open(1)
		f.Agree()
		d, _, err := f.Catalogs[0].Statements.CreateStream(f.Ctx, state.CreateRequest{Name: "s", Members: []string{"n2"}, Shared: true})
		if err != nil {
			t.Fatal(err)
		}
		f.Agree()
		f.Append(1, d, "a")
		f.Close(1)
		store := f.Nodes[1].Store
		undone, _, err := store.Meta("catalog")
		if err := errors.Join(err, store.SetMeta("undone", undone), store.SetMeta("catalog", old)); err != nil {
			t.Fatal(err)
		}
		f.Kill(1)
		f.Kill(0)
		f.RecoverOn(1, 0)
		f.Open(1)
		f.Await("the description of the stream", func() bool {
			found, ok := f.Catalogs[1].Snapshot().StreamByID(d.ID)
			if ok && !found.Shared {
				t.Fatalf("the stream is found as %+v", found)
			}
			return ok
		})
	})
}

// A node of an older release may have crashed with replicas, and without any catalog. A recovery must keep them.
func TestRecoverWithoutSavedCatalog(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := controltest.FoundedBy(t, 2, 1, 0)
		f.Join(1, 0)
		f.Agree()
		d, _, err := f.Catalogs[0].Statements.CreateStream(f.Ctx, state.CreateRequest{Name: "s", Members: []string{"n2"}})
		if err != nil {
			t.Fatal(err)
		}
		f.Agree()
		f.Append(1, d, "a", "b")
		f.Kill(1)
		f.Kill(0)
		n1, n2 := f.Nodes[0].Peer, f.Nodes[1]
		n2.Start()
		founders := []state.Node{{ID: n1.ID, Name: n1.Name}}
		if err := n2.Store.SetMeta("catalog", state.NewFold(founders).Encode()); err != nil {
			t.Fatal(err)
		}
		s, err := catalog.Inspect(n2.Store, n2.Store, founders)
		if err == nil {
			err = catalog.Recover(s, n2.Store, n2.Peer.ID, []replication.NodeID{n1.ID}, []state.Node{{ID: n2.Peer.ID, Name: n2.Peer.Name}}, 1)
		}
		if err != nil {
			t.Fatal(err)
		}
		f.Open(1)
		f.Await("the stream", func() bool {
			found, ok := f.Catalogs[1].Snapshot().StreamByID(d.ID)
			return ok && !found.IsRecovering()
		})
		f.WantEntries(1, f.AwaitComplete(1, fmt.Sprint("lost_and_found_", uint64(d.ID)), 1), "a", "b")
	})
}
