package engine_test

import (
	"context"
	"testing"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// lateScans opens a scan at once, but takes a second to return it.
type lateScans struct{ engine.Peers }

func (l lateScans) Scan(ctx context.Context, to replication.NodeID, req node.ScanRequest) (node.Scanner, error) {
	scan, err := l.Peers.Scan(ctx, to, req)
	<-time.After(time.Second)
	return cancellableScan{scan, ctx}, err
}

// cancellableScan returns no entries after a cancel, not even those that have arrived.
type cancellableScan struct {
	node.Scanner
	ctx context.Context
}

func (s cancellableScan) Next() bool { return s.ctx.Err() == nil && s.Scanner.Next() }
func (s cancellableScan) Err() error { return s.ctx.Err() }

// A heartbeat that interrupts a follower just as its scan of the only member opens must not end the read.
func TestInterruptedWhileScanOpens(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 2, 0)
		f.Nodes[1].Stop()
		f.Nodes[1].Tune = func(c *engine.Config) { c.Peers = lateScans{c.Peers} }
		f.Nodes[1].Start()
		f.mustAppend(f.claim(0, engine.Wait, time.Hour), 1)
		<-time.After(3 * time.Second) // the link is up
		s, err := f.Nodes[1].Engine.Read(f.ctx, engine.ReadRequest{Stream: stream, Config: f.config, From: 1, Follow: true})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		heartbeat, cancel := context.WithTimeout(f.ctx, 50*time.Millisecond)
		defer cancel()
		if !s.Next(heartbeat) && !s.Next(f.ctx) {
			t.Fatal(s.Err())
		}
	})
}
