package node

import (
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/replication"
)

// Place carries the ticket of a waiting claim over to the next claim of the same program and stream, which then continues
// the wait. The zero value has no ticket yet, and a nil Place keeps none.
type Place struct {
	kept atomic.Pointer[replication.Ticket]
}

// InLine reports whether a claim has had to wait behind a writer or another claim.
func (p *Place) InLine() bool { return !p.ticket().IsZero() }

func (p *Place) ticket() replication.Ticket {
	if p == nil || p.kept.Load() == nil {
		return replication.Ticket{}
	}
	return *p.kept.Load()
}

func (p *Place) keep(t replication.Ticket) {
	if p != nil && t != p.ticket() {
		p.kept.Store(new(t))
	}
}

// Standbys lists the claims that wait at this node's replica of a stream, in the order of their turns.
func (n *Node) Standbys(stream replication.StreamID) []replication.Standby {
	var list []replication.Standby
	s := n.shardOf(stream)
	s.call(func() {
		if r := s.replicas[stream]; r != nil {
			list = r.machine.Standbys(s.now)
		}
	})
	return list
}

// Reigns is replication.Replica.Reigns of this node's replica of a stream; false if it has none.
func (n *Node) Reigns(stream replication.StreamID) (report replication.ReignReport, hosted bool) {
	s := n.shardOf(stream)
	s.call(func() {
		if r := s.replicas[stream]; r != nil {
			report, hosted = r.machine.Reigns(s.now), true
		}
	})
	return report, hosted
}

// RestartWait is replication.Replica.RestartWait of this node's replica of a stream; 0 if it has none.
func (n *Node) RestartWait(stream replication.StreamID) (left time.Duration) {
	s := n.shardOf(stream)
	s.call(func() {
		if r := s.replicas[stream]; r != nil {
			left = r.machine.RestartWait(s.now)
		}
	})
	return left
}
