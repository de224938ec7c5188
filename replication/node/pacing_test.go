package node_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// While many sessions append, a new append waits for the latest: no longer than until that is on this node's disk
// or at a majority, and only briefly if neither happens.
func TestPacing(t *testing.T) {
	type release = map[replication.NodeID]func()
	for _, tc := range []struct {
		name     string
		inFlight int
		shared   bool
		then     func(w *node.Writer, syncs release)
		waits    bool
	}{
		{"few in flight", 3, true, func(*node.Writer, release) {}, false},
		{"one session's pipeline", 20, false, func(*node.Writer, release) {}, false},
		{"many in flight", 20, true, func(*node.Writer, release) {}, true},
		{"a minority syncs", 20, true, func(_ *node.Writer, syncs release) { syncs[2]() }, true},
		{"this node syncs", 20, true, func(_ *node.Writer, syncs release) { syncs[1]() }, false},
		{"the others sync", 20, true, func(_ *node.Writer, syncs release) { syncs[2](); syncs[3]() }, false},
		{"time passes", 20, true, func(*node.Writer, release) { <-time.After(6 * time.Millisecond) }, false},
		{"another command", 20, true, func(w *node.Writer, _ release) { w.Renew() }, false},
		{"a large append", 20, true, func(w *node.Writer, _ release) { appendBytes(w, 1<<20) }, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 3)
				c.host(7)
				w, err := c.nodes[1].Claim(t.Context(), node.ClaimRequest{
					Stream: 7, Config: c.config, Lease: 10 * time.Second, Shared: tc.shared,
				})
				if err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
				syncs := release{}
				for id, store := range c.stores {
					syncs[id] = sync.OnceFunc(store.holdSyncs())
					defer syncs[id]()
				}
				for range tc.inFlight {
					appendBytes(w, 1)
				}
				w.Renew() // so that all of them start
				synctest.Wait()
				next := w.Status().Next

				appendBytes(w, 1)
				synctest.Wait()
				tc.then(w, syncs)
				synctest.Wait()
				if waits := w.Status().Next == next; waits != tc.waits || int(next) != tc.inFlight+1 {
					t.Errorf("append %d waits: %v, want %v", next, waits, tc.waits)
				}
			})
		})
	}
}

// Steady appends to many streams must share their rounds. A few, or those of sessions that wait for each answer, must
// start at once.
func TestSpacing(t *testing.T) {
	for _, tc := range []struct {
		name          string
		steady, other int
		then          time.Duration
		syncs, waits  bool
	}{
		{"a lone stream", 1, 0, 0, true, false},
		{"mostly other appends", 4, 6, 0, true, false},
		{"committed a moment ago", 8, 0, time.Millisecond, true, true},
		{"committed long enough ago", 8, 0, 2 * time.Millisecond, true, false},
		{"not committed", 8, 0, 9 * time.Millisecond, false, true},
		{"not committed for long", 8, 0, 10 * time.Millisecond, false, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 3)
				writers := c.claimInOneShard(tc.steady + tc.other)
				release2, release3 := sync.OnceFunc(c.stores[2].holdSyncs()), sync.OnceFunc(c.stores[3].holdSyncs())
				defer release2()
				defer release3()
				for i, w := range writers {
					_ = w.Append([][]byte{{1}}, node.AppendOptions{Steady: i < tc.steady}, func(replication.Reply) {})
				}
				w := writers[0]
				w.Renew() // so that all of them start
				synctest.Wait()
				if tc.syncs {
					release2()
				}
				appendBytes(w, 1)
				<-time.After(tc.then)
				synctest.Wait()
				if next := w.Status().Next; next < 2 || (next == 2) != tc.waits {
					t.Errorf("the next entry is %d; the second append should wait: %v", next, tc.waits)
				}
			})
		})
	}
}

// claimInOneShard claims n new streams on node 1, which it opens again with a single shard.
func (c *cluster) claimInOneShard(n int) (writers []*node.Writer) {
	c.kill(1)
	c.shards = 1
	c.open(1, node.Limits{})
	for i := range replication.StreamID(n) {
		c.host(7 + i)
		writers = append(writers, c.claim(1, 7+i, replication.ClaimWait))
	}
	synctest.Wait()
	return writers
}

// appendBytes starts an append. An error shows in the writer's status.
func appendBytes(w *node.Writer, n int) {
	_ = w.Append([][]byte{make([]byte, n)}, node.AppendOptions{}, func(replication.Reply) {})
}
