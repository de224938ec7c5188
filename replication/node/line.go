package node

import (
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/replication"
)

// Place carries the ticket of a waiting claim over to the next claim of the same program and stream, which then
// continues the wait. The zero value has no ticket yet, and a nil Place keeps no ticket.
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

// Reigns returns the result of replication.Replica.Reigns for this node's replica of a stream. It returns false if the
// node has no such replica.
func (n *Node) Reigns(stream replication.StreamID) (report replication.ReignReport, hosted bool) {
	s := n.shardOf(stream)
	s.call(func() {
		if r := s.replicas[stream]; r != nil {
			report, hosted = r.machine.Reigns(s.now), true
		}
	})
	return report, hosted
}

// RestartWait returns the result of replication.Replica.RestartWait for this node's replica of a stream. It returns 0
// if the node has no such replica.
func (n *Node) RestartWait(stream replication.StreamID) (left time.Duration) {
	s := n.shardOf(stream)
	s.call(func() {
		if r := s.replicas[stream]; r != nil {
			left = r.machine.RestartWait(s.now)
		}
	})
	return left
}
