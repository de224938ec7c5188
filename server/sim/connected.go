package sim

import (
	"time"

	"github.com/walle-log/walle/replication"
)

// silentFor is how long a node may be silent before others count it as disconnected.
const silentFor = 5 * time.Second

// unresponsiveAfter is how long a node may be silent before Responsive reports false, as in grpcnet.Net.
const unresponsiveAfter = 2 * time.Second

// reaches reports whether a node is connected to this one. It implements catalog.Config.Alive. The end of a process is
// noticed at once, but a blocked link only after silentFor.
func (p *process) reaches(id replication.NodeID) bool { return p.hasHeard(id, silentFor) }

// hasHeard reports whether a node runs, and its link to this one has worked within some time.
func (p *process) hasHeard(id replication.NodeID, within time.Duration) bool {
	to, net := p.host.world.hostOf(id), p.host.world.net
	return to == p.host || to.running() != nil && !net.silent(p.host.index, to.index, within) && !net.silent(to.index, p.host.index, within)
}

// silent reports whether a link has been blocked for d or longer.
func (n *network) silent(from, to int, d time.Duration) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := &n.links[from][to]
	return l.cuts > 0 && time.Since(l.cut) >= d
}

// Changed returns a channel that is closed when a process starts or ends, or a silent link is back.
func (n *network) Changed() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.changed
}

func (n *network) notifyChanged() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.notifyChangedLocked()
}

func (n *network) notifyChangedLocked() {
	close(n.changed)
	n.changed = make(chan struct{})
}
