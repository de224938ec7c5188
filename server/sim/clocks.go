package sim

import (
	"log/slog"
	"time"

	"github.com/walle-log/walle/engine/clock"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication/node"
)

// Wall implements node.Clock.
func (p *process) Wall() int64 { return time.Now().Add(time.Duration(p.host.ahead.Load())).UnixMicro() }

// openClock returns the clock of the engine. Nodes compare their clocks only in worlds where these may be wrong.
func (p *process) openClock(logger *slog.Logger) node.Clock {
	w := p.host.world
	if w.weights.clockHold == 0 {
		return p
	}
	c := clock.New(clock.Config{
		Machine: p, Peers: p.clockPeers, Links: w.net.Changed, Call: p.Call, Logger: logger, Hold: w.weights.clockHold,
	})
	p.calls.Handle(rpc.Clock, c.ServeCall)
	go c.Run(p.serving)
	return c
}

func (p *process) clockPeers() (peers []clock.Peer) {
	for _, id := range p.others() {
		peers = append(peers, clock.Peer{ID: id, Name: p.host.world.hostOf(id).self.Name, Connected: p.reaches(id)})
	}
	return peers
}
