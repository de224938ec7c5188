package purge_test

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/catalogtest"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/control/purge"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// fixture is three nodes with a stream of three entries.
type fixture struct {
	*catalogtest.Cluster
	purgers [3]*purge.Purger
	stream  state.Desc
	passes  atomic.Int64       // of all nodes
	listed  func(*store.Store) // is called after each listing of a store, if it is set
}

// slowStore takes a second for a purge.
type slowStore struct {
	*store.Store
	fixture *fixture
}

func (s slowStore) Purge(ctx context.Context, progress func(string, uint64)) error {
	s.fixture.passes.Add(1)
	<-time.After(time.Second)
	return s.Store.Purge(ctx, progress)
}

func (s slowStore) Streams() ([]replication.StreamID, error) {
	if listed := s.fixture.listed; listed != nil {
		defer listed(s.Store)
	}
	return s.Store.Streams()
}

func run(t *testing.T, test func(*fixture)) {
	enginetest.Run(t, func(t *testing.T) {
		dir := segment.Disk(t.TempDir())
		f := &fixture{Cluster: catalogtest.Unopened(t, 3)}
		f.Jobs = func(i int) (stop func()) {
			n := f.Nodes[i]
			index := keys.Open(keys.Config{Self: n.Peer.ID, Engine: n.Engine, Storage: n.Store, Dir: dir}, f.Catalogs[i])
			f.purgers[i] = purge.Start(purge.Config{
				Self: n.Peer.ID, Catalog: f.Catalogs[i], Engine: n.Engine, Store: slowStore{n.Store, f}, Keys: index,
				Peers: n.Net, Alive: f.Alive(i), Random: rand.Uint64, Logger: slog.New(slog.DiscardHandler),
			})
			f.purgers[i].Register(n.Calls)
			return func() {
				f.purgers[i].Close()
				index.Close()
			}
		}
		f.Found(3)
		<-time.After(2 * time.Second) // a node hosts all its replicas once more when it has caught up
		f.stream = f.Create(0, "s")
		f.Agree()
		f.Append(0, f.stream, "a", "b", "c")
		f.Await("the entries on the third node", func() bool {
			entries, _ := storetest.Collect(f.Nodes[2].Store.Scan(node.ScanRequest{Stream: f.stream.ID, From: 1, To: 3}))
			return len(entries) == 3
		})
		test(f)
	})
}

func (f *fixture) must(_ any, err error) {
	f.T.Helper()
	if err != nil {
		f.T.Fatal(err)
	}
}

func (f *fixture) trim() {
	f.must(f.Nodes[0].Engine.Trim(f.Ctx, engine.TrimRequest{Stream: f.stream.ID, Config: f.stream.Config, First: 3}))
}

// purge purges all nodes. Only the third may be held back, for a reason, and must then keep its time.
func (f *fixture) purge(reason string) {
	f.T.Helper()
	began := time.Now().Truncate(time.Microsecond)
	held, err := f.purgers[0].PurgeAll(f.Ctx, func(purge.NodeStatus) {})
	f.must(held, err)
	if len(held) != min(1, len(reason)) || (len(held) == 1 && !strings.Contains(purge.Reasons(held[0].Holds), reason)) {
		f.T.Errorf("held back are %+v, want %q", held, reason)
	}
	for i, p := range f.Catalogs[0].Snapshot().Purges() {
		if p.UpTo.Before(began) != (i == 2 && reason != "") {
			f.T.Errorf("the purge began at %v, and %s is purged up to %v", began, p.Node.Name, p.UpTo)
		}
	}
}

// A purge must neither pass over hidden entries, nor take them from their readers.
func TestPurgeWaitsForGrace(t *testing.T) {
	run(t, func(f *fixture) {
		f.Nodes[0].Engine.Pins.Begin(f.stream.ID, f.stream.Config)
		began := time.Now()
		f.trim()
		f.purge("")
		if took := time.Since(began); took < enginetest.Grace-time.Second {
			f.T.Errorf("the purge has ended after %v", took)
		}
	})
}

// A replica that has missed a trim looks complete to itself.
func TestMissedTrimHoldsBack(t *testing.T) {
	run(t, func(f *fixture) {
		f.must(nil, f.Nodes[2].Engine.Replicas.SetAside(f.stream.ID))
		f.trim()
		f.purge("has not followed a trim")
		f.must(nil, f.Nodes[2].Engine.Replicas.Host(f.stream.ID, f.stream.Config))
		f.purge("")
	})
}

// A void copy may get another key while the purge runs.
func TestMovedCopyHoldsBack(t *testing.T) {
	run(t, func(f *fixture) {
		f.trim()
		moved := replication.Write{Stream: f.stream.ID | 1<<62, State: &replication.State{First: 1}, Entries: (&storetest.Log{Term: 1}).Next(2)}
		f.listed = func(s *store.Store) {
			if s == f.Nodes[2].Store {
				f.must(s.Apply([]replication.Write{moved}, false))
			}
		}
		f.purge(`its copy of stream "s" is set aside`)
	})
}

// A node that has not heard of a drop must not count as purged.
func TestOldCatalogHoldsBack(t *testing.T) {
	run(t, func(f *fixture) {
		third := f.Nodes[2].Peer.ID
		f.Lose(func(e replication.Envelope) bool {
			return e.Stream == replication.SystemStream && (e.To == third || e.From == third)
		})
		f.purge("its streams cannot be listed")
	})
}

// A request must not take the result of a purge that has begun before it, or that a restart has ended.
func TestRequestGetsNewPurge(t *testing.T) {
	run(t, func(f *fixture) {
		ctx, cancel := context.WithTimeout(f.Ctx, 500*time.Millisecond)
		defer cancel()
		if _, err := f.purgers[1].PurgeAll(ctx, func(purge.NodeStatus) {}); err == nil {
			f.T.Error("a cancelled request succeeds")
		}
		f.purge("")
		var restarting sync.WaitGroup
		defer restarting.Wait()
		restarting.Go(func() {
			<-time.After(500 * time.Millisecond)
			f.Kill(2)
			f.Start(2)
		})
		f.purge("")
	})
}

// Nodes purge only with an interval, and then about once in each.
func TestSchedule(t *testing.T) {
	run(t, func(f *fixture) {
		<-time.After(5 * time.Second)
		f.must(f.Catalogs[0].Propose(f.Ctx, "alter", &state.PurgeIntervalSet{Interval: 8 * time.Second}))
		<-time.After(19 * time.Second)
		if passes := f.passes.Load(); passes != 9 {
			f.T.Errorf("three nodes have made %d purges, want three each", passes)
		}
	})
}
