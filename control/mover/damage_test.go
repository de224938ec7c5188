package mover_test

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/walle-log/walle/catalog/catalogtest"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/control/controltest"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/engine/status"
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
	enginetest.Run(t, func(t *testing.T) {
		f := controltest.New(t, 3)
		d := f.Create(0, "s")
		f.Agree()
		f.Kill(2)
		f.Nodes[2].Wrap = func(s node.Storage) node.Storage { return &spoiled{Storage: s, stream: d.ID} }
		f.Start(2)
		f.Agree()
		if !isDamaged(f, d) {
			t.Fatal("no replica is damaged")
		}
		f.Move("s", "n1", "n2")
		f.Await("the removal of the replica", func() bool { return !f.Nodes[2].Engine.Replicas.Hosts(d.ID) })
		if d = f.Move("s", "n1", "n2", "n3"); isDamaged(f, d) {
			t.Error("the replica is still damaged")
		}
	})
}

func isDamaged(f *catalogtest.Cluster, d state.Desc) bool {
	f.T.Helper()
	replicas, err := f.Nodes[0].Engine.Status.Replicas(f.Ctx, d.ID, d.Config)
	if err != nil {
		f.T.Fatal(err)
	}
	return slices.ContainsFunc(replicas, func(r status.Replica) bool { return r.Damage != "" })
}
