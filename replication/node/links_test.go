package node_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/tools/longtest"
)

// When a link changes, every quiet replica must ask its other members, but only 5,000 of them in a second.
func TestChangedLinkWakesReplicasAtAPace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const step, perStep, messagesEach = 100 * time.Millisecond, 500, 4
		streams := longtest.Or(1500, 100_000)
		c := newCluster(t, 3)
		for id := range replication.StreamID(streams) {
			c.host(id + 1)
		}
		time.Sleep(95 * time.Second) // the next questions are a minute away
		var messages atomic.Int64
		c.net.lose(func() bool { messages.Add(1); return false })
		c.net.changed <- struct{}{}
		for range streams / perStep {
			time.Sleep(step)
			synctest.Wait()
			if n := messages.Swap(0); n != perStep*messagesEach {
				t.Fatalf("%d messages in %v, want %d", n, step, perStep*messagesEach)
			}
		}
		time.Sleep(time.Second)
		if n := messages.Load(); n > 0 {
			t.Errorf("%d messages after all replicas have asked", n)
		}
	})
}
