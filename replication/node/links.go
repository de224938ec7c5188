package node

import (
	"slices"
	"time"

	"github.com/walle-log/walle/replication"
)

// A sweep tells the replicas that a link has changed. It tells sweepBatch of them every sweepPause, which makes 5,000
// a second, or 100,000 in 20 s. Each of them may send a question to its other members. Without the pauses, these
// questions would overflow the inboxes (Limits.Messages), and appends would be dropped with them.
const (
	sweepBatch = 50
	sweepPause = 10 * time.Millisecond
)

// watchLinks tells all replicas when a link has come up or gone down, until the node stops. Any link may matter to
// any replica, because a writer need not run on a member. All changes during one sweep are handled by a single next
// sweep, so a flapping link does not increase the rate. The first sweep is for the links that came up while the node
// was restoring its replicas.
func (n *Node) watchLinks() {
	for {
		changed := n.config.Links()
		n.sweep()
		select {
		case <-changed:
		case <-n.stopping:
			return
		}
	}
}

func (n *Node) sweep() {
	for batch := range slices.Chunk(n.Stored(), sweepBatch) {
		select {
		case <-time.After(sweepPause):
		case <-n.stopping:
			return
		}
		for _, s := range n.shards {
			s.call(func() { s.linkChanged(batch) })
		}
	}
}

// linkChanged tells replicas that a link has changed. It skips the streams that do not belong to this shard.
func (s *shard) linkChanged(streams []replication.StreamID) {
	for _, id := range streams {
		if r := s.replicas[id]; r != nil {
			s.step(&r.slot, replication.LinkChanged{})
		}
	}
}
