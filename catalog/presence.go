package catalog

import (
	"sync"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// Presence tracks which nodes are absent and for how long, so that statements and the planner place no replicas on
// them. It is safe for concurrent use.
type Presence struct {
	cfg *Config

	mu     sync.Mutex                       // guards what follows
	absent map[replication.NodeID]time.Time // when each absent node was first seen to be disconnected
	// The field small is the last time at which the cluster was seen with fewer than five active nodes, or else this
	// node's start. It is zero once the system stream has had five replicas. View.Young is computed from it.
	small time.Time
}

// Update notes which nodes of s are connected. The planner calls it before each plan, on every node.
func (p *Presence) Update(s *state.Snapshot) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case max(len(s.System().Members), len(p.cfg.Founders)) >= state.SystemReplicasDefault:
		p.small = time.Time{}
	case !p.small.IsZero() && s.ActiveNodes() < state.SystemReplicasDefault:
		p.small = time.Now()
	}
	for _, n := range s.Nodes() {
		if p.cfg.Alive(n.ID) {
			delete(p.absent, n.ID)
		} else if _, known := p.absent[n.ID]; !known {
			p.absent[n.ID] = time.Now()
		}
	}
}

// View returns what this node knows of the other nodes, without the sizes of their replicas.
func (p *Presence) View() state.View {
	p.mu.Lock()
	defer p.mu.Unlock()
	return state.View{Away: p.IsAway, Down: p.isDown, Young: time.Since(p.small) < state.SystemGrowsAfter}
}

// isDown reports whether a node was not connected at the last Update, and still is not.
func (p *Presence) isDown(n replication.NodeID) bool {
	p.mu.Lock()
	_, absent := p.absent[n]
	p.mu.Unlock()
	return absent && !p.cfg.Alive(n)
}

// IsAway reports whether a node has been absent for so long that its replicas are replaced.
func (p *Presence) IsAway(n replication.NodeID) bool {
	return p.cfg.RepairAfter > 0 && p.isAbsentFor(n, p.cfg.RepairAfter)
}

func (p *Presence) isAbsentFor(n replication.NodeID, least time.Duration) bool {
	p.mu.Lock()
	since, absent := p.absent[n]
	p.mu.Unlock()
	return absent && time.Since(since) > least
}
