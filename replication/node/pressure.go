package node

import (
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/replication"
)

// pressure measures how busy this node's disk and processors are, by how much longer a write takes than it would on
// an idle node. Background work pauses accordingly.
type pressure struct {
	baseline int64        // the time that a batch needs on an idle node, from its first write until it is durable
	excess   atomic.Int64 // how much longer the last batch took
	at       atomic.Int64 // when that batch was durable
}

const (
	// pressureSlack is how much longer than the baseline a batch may take without a
	// pause for background work.
	pressureSlack = 10 * time.Millisecond
	// baselineBatches is roughly how many batches it takes for the baseline to forget one quick batch. This
	// distinguishes a busy disk, which still has some quick batches, from a slow disk, which has none.
	baselineBatches = 1 << 14
	// A pause is pauseFactor times as long as the excess. It is limited to maxPause, because a node that fetches
	// entries from this one waits only a second before it asks another member.
	pauseFactor = 10
	maxPause    = 250 * time.Millisecond
	// pressureMaxAge is how long the last batch counts.
	pressureMaxAge = 100 * time.Millisecond
)

// observe measures a batch that has just become durable.
func (p *pressure) observe(began, now replication.Time) {
	took := int64(now - began)
	if p.baseline == 0 {
		p.baseline = took
	}
	p.baseline = min(took, p.baseline+(took-p.baseline)/baselineBatches)
	p.excess.Store(took - p.baseline)
	p.at.Store(int64(now))
}

// pause is how long background work should pause now.
func (p *pressure) pause(now replication.Time) time.Duration {
	if now-replication.Time(p.at.Load()) > replication.Time(pressureMaxAge) {
		return 0
	}
	return min(pauseFactor*max(0, time.Duration(p.excess.Load())-pressureSlack), maxPause)
}
