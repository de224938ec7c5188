package node_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// The idle leases of many streams are renewed together, so that they do not wake the nodes one
// by one. If one of the claims is dropped, its lease expires in time.
func TestIdleLeases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const streams = 1000
		c := newCluster(t, 3)
		var writers []*node.Writer
		for id := range replication.StreamID(streams) {
			c.host(id + 1)
			writers = append(writers, c.claim(1, id+1, replication.ClaimWait))
		}
		time.Sleep(time.Minute)
		synctest.Wait()

		before := c.clock.reads.Load()
		const renewals = 10
		time.Sleep(renewals * 2500 * time.Millisecond)
		synctest.Wait()
		if n := c.clock.reads.Load() - before; n > renewals*streams/2 {
			t.Errorf("the clocks were read %d times while %d leases were renewed %d times", n, streams, renewals)
		}
		for i, w := range writers {
			if s := w.Status(); s.Phase != replication.Serving || s.ValidUntil < c.clock.Now() {
				t.Fatalf("writer %d is %v, and trusts its lease until %v of %v", i, s.Phase, s.ValidUntil, c.clock.Now())
			}
		}

		writers[6].Drop()
		began := time.Now()
		c.claim(2, 7, replication.ClaimWait)
		if waited := time.Since(began); waited > 11*time.Second {
			t.Errorf("the lease of a dropped writer expired after %v", waited)
		}
		c.kill(1)
		began = time.Now()
		c.claim(3, 8, replication.ClaimWait)
		if waited := time.Since(began); waited > 11*time.Second {
			t.Errorf("the lease of a writer on a dead node expired after %v", waited)
		}
	})
}
