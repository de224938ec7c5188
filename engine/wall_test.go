package engine_test

import (
	"log/slog"
	"testing"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/clock"
)

// Not even the first append after a start may get the time of a clock that is ahead of all others: no later entry
// could have a lower one.
func TestFirstAppendHasTimeOfMajority(t *testing.T) {
	f := newFixture(t, 3)
	n := f.Nodes[0]
	n.Tune = func(c *engine.Config) {
		c.Clock = clock.New(clock.Config{Machine: aheadClock{c.Clock}, Call: c.Peers.Call, Logger: slog.New(slog.DiscardHandler),
			Peers: func() []clock.Peer {
				return []clock.Peer{{ID: f.Nodes[1].Peer.ID, Connected: true}, {ID: f.Nodes[2].Peer.ID, Connected: true}}
			}})
	}
	n.Stop()
	n.Start()
	for changed := n.Net.Changed(); !n.Net.Connected(f.Nodes[1].Peer.ID) || !n.Net.Connected(f.Nodes[2].Peer.ID); changed = n.Net.Changed() {
		<-changed
	}
	if at := f.claim(0, engine.Wait, long).Stamp().At; time.Until(at) > time.Hour {
		t.Errorf("the first entry gets the time %v", at)
	}
}
