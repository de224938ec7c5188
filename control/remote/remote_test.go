package remote_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/catalog/catalogtest"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/control"
	"github.com/walle-log/walle/control/remote"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
)

// world is what lies outside the cluster under test: which node of which cluster is at an address.
type world struct {
	mu sync.Mutex // guards at
	at map[string]uint64
}

func (w *world) move(at map[string]uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.at = at
}

// silentAddress is where a question gets no answer.
const silentAddress = "silent:1"

func (w *world) ask(ctx context.Context, addr string) (uint64, []state.Node, error) {
	if addr == silentAddress {
		<-ctx.Done()
		return 0, nil, ctx.Err()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	number := w.at[addr]
	if number == 0 {
		return 0, nil, errors.New("connection refused")
	}
	var nodes []state.Node
	for other, n := range w.at {
		if n == number {
			nodes = append(nodes, state.Node{Name: other, PeerAddr: other, SQLAddr: "sql of " + other})
		}
	}
	slices.SortFunc(nodes, func(a, b state.Node) int { return len(a.Name) - len(b.Name) })
	return number, nodes, nil
}

// start starts a cluster of n nodes that poll the other clusters in a world.
func start(t *testing.T, n int) (*catalogtest.Cluster, *world, []*remote.Clusters) {
	f, outside, clusters := catalogtest.Unopened(t, n), new(world), make([]*remote.Clusters, n)
	f.Jobs = func(i int) (stop func()) {
		node := f.Nodes[i]
		jobs, err := control.Start(control.Config{
			Catalog: f.Catalogs[i], Engine: node.Engine, Meta: node.Store, Self: node.Peer.ID, Random: rand.Uint64, Ask: outside.ask,
		})
		if err != nil {
			t.Fatal(err)
		}
		clusters[i] = jobs.Remote
		return jobs.Close
	}
	f.Found(n)
	return f, outside, clusters
}

// A cluster must be found when all of its machines have been replaced, also by a node that was restarted since. Its
// name must not lead to a cluster that has got its old addresses.
func TestClusterMoves(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f, outside, clusters := start(t, 2)
		f.Agree()
		outside.move(map[string]uint64{"h1:1": 7, "h11:1": 7})
		if err := clusters[0].Create(f.Ctx, state.Cluster{Name: "eu", Addresses: []string{"h1:1"}}, true); err != nil {
			t.Fatal(err)
		}
		if c, ok := f.Catalogs[1].Snapshot().Cluster("eu"); !ok || c.Number != 7 {
			t.Fatalf("the other node knows %+v", c)
		}
		if s := clusters[1].Reach(f.Ctx, "eu"); len(s.Nodes) != 2 || s.Number != 7 {
			t.Fatalf("reached %+v", s)
		}

		outside.move(map[string]uint64{"h1:1": 8, "h11:1": 7})
		f.Close(1)
		f.Open(1)
		for asked := false; !asked; {
			s := clusters[1].Reach(f.Ctx, "eu")
			if s.Number != 7 || s.Err != nil {
				t.Fatalf("reached %+v, want a node of cluster 7", s)
			}
			asked = !s.Asked.IsZero()
			<-time.After(time.Millisecond)
		}
		err := clusters[0].Create(f.Ctx, state.Cluster{Name: "both", Addresses: []string{"h1:1", "h11:1"}}, true)
		if e := catalogtest.WantKind(t, err, engine.KindInvalid); e.Detail != "h1:1 and h11:1 are nodes of two clusters." {
			t.Fatalf("a name for two clusters: %s", e.Detail)
		}
	})
}

// A cluster that is down gets its number from the node that reaches it first.
func TestClusterDown(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f, outside, clusters := start(t, 1)
		f.Agree()
		eu := state.Cluster{Name: "eu", Addresses: []string{"h1:1"}}
		if err := clusters[0].Create(f.Ctx, eu, true); !errors.Is(err, remote.ErrNoAnswer) {
			t.Fatalf("a cluster that is down: %v", err)
		}
		if err := clusters[0].Create(f.Ctx, eu, false); err != nil {
			t.Fatal(err)
		}
		if s := clusters[0].Reach(f.Ctx, "eu"); s.Err == nil {
			t.Fatalf("reached %+v", s)
		}
		outside.move(map[string]uint64{"h1:1": 7})
		for {
			changed := f.Catalogs[0].Watch()
			if c, _ := f.Catalogs[0].Snapshot().Cluster("eu"); c.Number == 7 {
				return
			}
			clusters[0].Reach(f.Ctx, "eu") // asks at once
			<-changed
		}
	})
}

// Clients must be spread over the nearest nodes of another cluster, and go to a far one last.
func TestNearestFirst(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f, _, clusters := start(t, 1)
		f.Agree()
		first := map[string]int{}
		for range 100 {
			first[clusters[0].NearestFirst([]state.Node{{Name: "far", Region: "us"}, {Name: "a"}, {Name: "b"}})[0].Name]++
		}
		if first["far"] > 0 || len(first) != 2 {
			t.Errorf("the first choices are %v", first)
		}
	})
}

// Reach must return when its cluster is dropped during the question. CREATE CLUSTER calls it without a timeout.
func TestDropEndsReach(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f, _, clusters := start(t, 1)
		if err := clusters[0].Create(f.Ctx, state.Cluster{Name: "eu", Addresses: []string{silentAddress}}, false); err != nil {
			t.Fatal(err)
		}
		var reaching sync.WaitGroup
		reaching.Go(func() { clusters[0].Reach(f.Ctx, "eu") })
		synctest.Wait()
		if err := clusters[0].Drop(f.Ctx, "eu"); err != nil {
			t.Fatal(err)
		}
		reaching.Wait()
		if f.Ctx.Err() != nil {
			t.Error("Reach has waited until its context ended")
		}
	})
}
