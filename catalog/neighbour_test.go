package catalog_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
)

// abroad is the world outside of a fixture: which node of which cluster is at an address.
type abroad struct {
	mu sync.Mutex // guards at
	at map[string]uint64
}

func (a *abroad) move(at map[string]uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.at = at
}

func (a *abroad) ask(_ context.Context, addr string) (uint64, []state.Node, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	number := a.at[addr]
	if number == 0 {
		return 0, nil, errors.New("connection refused")
	}
	var nodes []state.Node
	for other, n := range a.at {
		if n == number {
			nodes = append(nodes, state.Node{Name: other, PeerAddr: other, SQLAddr: "sql of " + other})
		}
	}
	slices.SortFunc(nodes, func(a, b state.Node) int { return len(a.Name) - len(b.Name) })
	return number, nodes, nil
}

// A cluster must be found when all of its machines have been replaced, also by a node that was restarted since. Its
// name must not lead to a cluster that has got its old addresses.
func TestNeighbourMoves(t *testing.T) {
	f := newFixture(t, 2)
	f.agree()
	f.abroad.move(map[string]uint64{"h1:1": 7, "h11:1": 7})
	if err := f.catalogs[0].CreateCluster(f.ctx, state.Cluster{Name: "eu", Addresses: []string{"h1:1"}}, true); err != nil {
		t.Fatal(err)
	}
	if c, ok := f.catalogs[1].Snapshot().Cluster("eu"); !ok || c.Number != 7 {
		t.Fatalf("the other node knows %+v", c)
	}
	if s := f.catalogs[1].ReachCluster(f.ctx, "eu"); len(s.Nodes) != 2 || s.Number != 7 {
		t.Fatalf("reached %+v", s)
	}

	f.abroad.move(map[string]uint64{"h1:1": 8, "h11:1": 7})
	f.close(1)
	f.open(1)
	for asked := false; !asked; {
		s := f.catalogs[1].ReachCluster(f.ctx, "eu")
		if s.Number != 7 || s.Err != nil {
			t.Fatalf("reached %+v, want a node of cluster 7", s)
		}
		asked = !s.Asked.IsZero()
	}
	err := f.catalogs[0].CreateCluster(f.ctx, state.Cluster{Name: "both", Addresses: []string{"h1:1", "h11:1"}}, true)
	if e := wantKind(t, err, engine.KindInvalid); e.Detail != "h1:1 and h11:1 are nodes of two clusters." {
		t.Fatalf("a name for two clusters: %s", e.Detail)
	}
}

// A cluster that is down gets its number from the node that reaches it first.
func TestNeighbourDown(t *testing.T) {
	f := newFixture(t, 1)
	f.agree()
	eu := state.Cluster{Name: "eu", Addresses: []string{"h1:1"}}
	if err := f.catalogs[0].CreateCluster(f.ctx, eu, true); !errors.Is(err, catalog.ErrNoAnswer) {
		t.Fatalf("a cluster that is down: %v", err)
	}
	if err := f.catalogs[0].CreateCluster(f.ctx, eu, false); err != nil {
		t.Fatal(err)
	}
	if s := f.catalogs[0].ReachCluster(f.ctx, "eu"); s.Err == nil {
		t.Fatalf("reached %+v", s)
	}
	f.abroad.move(map[string]uint64{"h1:1": 7})
	for {
		changed := f.catalogs[0].Watch()
		if c, _ := f.catalogs[0].Snapshot().Cluster("eu"); c.Number == 7 {
			return
		}
		f.catalogs[0].ReachCluster(f.ctx, "eu") // asks at once
		<-changed
	}
}
