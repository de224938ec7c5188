package catalog_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// A cluster grows from one node to two, and only the first keeps the catalog. If that is lost and the second crashes,
// the second must know the streams of which it has replicas: those from before it joined at once, later ones soon.
func TestRecoverFromJoinedNode(t *testing.T) {
	t.Parallel()
	for name, pause := range map[string]time.Duration{"before": time.Hour, "after": time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := foundedBy(t, 2, 1, 0)
			f.savePause = pause
			f.agree()
			create := func(name string) {
				if _, _, err := f.catalogs[0].CreateStream(f.ctx, state.CreateRequest{Name: name, Members: []string{"n1"}}); err != nil {
					t.Fatal(err)
				}
			}
			create("before")
			f.join(1, 0)
			create("after")
			f.move(name, "n1", "n2")
			d := f.settled(1, name, 2)
			f.append(1, d, "a", "b")
			f.await("the saved description", func() bool {
				s, err := catalog.Inspect(f.Nodes[1].Store, f.Nodes[1].Store, nil)
				_, saved := s.Stream(name)
				return err == nil && saved
			})
			f.kill(1)
			f.kill(0)
			f.recoverOn(1, 0)
			f.open(1)
			<-f.catalogs[1].CaughtUp()
			f.wantEntries(1, f.settled(1, name, 1), "a", "b")
		})
	}
}

// A node saves the recovered catalog before it has told the others what its own knew. A crash in between must not
// lose that.
func TestUndoneCatalogSurvivesCrash(t *testing.T) {
	t.Parallel()
	f := foundedBy(t, 2, 1, 0)
	f.join(1, 0)
	f.agree()
	f.close(1) // saves a catalog without the stream
	old, _, err := f.Nodes[1].Store.Meta("catalog")
	if err != nil {
		t.Fatal(err)
	}
	f.open(1)
	f.agree()
	d, _, err := f.catalogs[0].CreateStream(f.ctx, state.CreateRequest{Name: "s", Members: []string{"n2"}, Shared: true})
	if err != nil {
		t.Fatal(err)
	}
	f.agree()
	f.append(1, d, "a")
	f.close(1)
	store := f.Nodes[1].Store
	undone, _, err := store.Meta("catalog")
	if err := errors.Join(err, store.SetMeta("undone", undone), store.SetMeta("catalog", old)); err != nil {
		t.Fatal(err)
	}
	f.kill(1)
	f.kill(0)
	f.recoverOn(1, 0)
	f.open(1)
	f.await("the description of the stream", func() bool {
		found, ok := f.catalogs[1].Snapshot().StreamByID(d.ID)
		if ok && !found.Shared {
			t.Fatalf("the stream is found as %+v", found)
		}
		return ok
	})
}

// A node of an older release may have crashed with replicas, and without any catalog. A recovery must keep them.
func TestRecoverWithoutSavedCatalog(t *testing.T) {
	t.Parallel()
	f := foundedBy(t, 2, 1, 0)
	f.join(1, 0)
	f.agree()
	d, _, err := f.catalogs[0].CreateStream(f.ctx, state.CreateRequest{Name: "s", Members: []string{"n2"}})
	if err != nil {
		t.Fatal(err)
	}
	f.agree()
	f.append(1, d, "a", "b")
	f.kill(1)
	f.kill(0)
	n1, n2 := f.Nodes[0].Peer, f.Nodes[1]
	n2.Start()
	founders := []state.Node{{ID: n1.ID, Name: n1.Name}}
	if err := n2.Store.SetMeta("catalog", catalog.EmptySaved(founders)); err != nil {
		t.Fatal(err)
	}
	s, err := catalog.Inspect(n2.Store, n2.Store, founders)
	if err == nil {
		err = catalog.Recover(s, n2.Store, n2.Peer.ID, []replication.NodeID{n1.ID}, []state.Node{{ID: n2.Peer.ID, Name: n2.Peer.Name}}, 1)
	}
	if err != nil {
		t.Fatal(err)
	}
	f.open(1)
	f.await("the stream", func() bool {
		found, ok := f.catalogs[1].Snapshot().StreamByID(d.ID)
		return ok && !found.IsRecovering()
	})
	f.wantEntries(1, f.settled(1, fmt.Sprint("lost_and_found_", uint64(d.ID)), 1), "a", "b")
}
