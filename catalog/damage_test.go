package catalog_test

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// spoiled is a store that cannot read the state of one stream until that is dropped.
type spoiled struct {
	node.Storage
	stream  replication.StreamID
	dropped atomic.Bool
}

func (s *spoiled) Drop(id replication.StreamID) error {
	if id == s.stream {
		s.dropped.Store(true)
	}
	return s.Storage.Drop(id)
}

func (s *spoiled) Load(id replication.StreamID) (replication.Loaded, bool, error) {
	if id == s.stream && !s.dropped.Load() {
		return replication.Loaded{}, false, fmt.Errorf("bits have flipped: %w", node.ErrDamaged)
	}
	return s.Storage.Load(id)
}

// A damaged replica takes no part in its stream. It must be made again when its node leaves the
// stream and returns.
func TestReplaceDamagedReplica(t *testing.T) {
	f := newFixture(t, 3)
	d := f.create(0, "s")
	f.agree()
	f.kill(2)
	f.Nodes[2].Wrap = func(s node.Storage) node.Storage { return &spoiled{Storage: s, stream: d.ID} }
	f.start(2)
	f.agree()
	if !f.isDamaged(d) {
		t.Fatal("no replica is damaged")
	}
	f.move("s", "n1", "n2")
	for f.Nodes[2].Engine.Hosts(d.ID) {
		if f.ctx.Err() != nil {
			t.Fatal("the damaged replica is not deleted")
		}
	}
	if d = f.move("s", "n1", "n2", "n3"); f.isDamaged(d) {
		t.Error("the replica is still damaged")
	}
}

// move changes the members of a stream, and waits until that is complete.
func (f *fixture) move(name string, members ...string) state.Desc {
	f.t.Helper()
	d, err := f.catalogs[0].MoveStream(f.ctx, name, state.Placement{Members: members})
	if err != nil {
		f.t.Fatal(err)
	}
	for d.Config.Old != nil {
		changed := f.catalogs[0].Watch()
		if d, _ = f.catalogs[0].Snapshot().Stream(name); d.Config.Old == nil {
			break
		}
		select {
		case <-changed:
		case <-f.ctx.Done():
			f.t.Fatalf("the stream still has %v", d.Config)
		}
	}
	return d
}

func (f *fixture) isDamaged(d state.Desc) bool {
	f.t.Helper()
	replicas, err := f.Nodes[0].Engine.Status(f.ctx, d.ID, d.Config)
	if err != nil {
		f.t.Fatal(err)
	}
	return slices.ContainsFunc(replicas, func(r engine.ReplicaStatus) bool { return r.Damage != "" })
}
