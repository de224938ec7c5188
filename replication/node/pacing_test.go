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

// appendBytes starts an append. An error shows in the writer's status.
func appendBytes(w *node.Writer, n int) {
	_ = w.Append([][]byte{make([]byte, n)}, node.AppendOptions{}, func(replication.Reply) {})
}
