package node

import (
	"runtime"
	"time"
)

// batching makes each round of a shard handle more appends. Before a round, the goroutine that owns the shard yields
// the processor, so that other goroutines can add to the shard's inbox.
//
// That is needed because a session that appends wakes the owner, and Go runs the most recently woken goroutine first.
// So the owner would run before the other sessions whose clients have sent something. Each append would then get a
// round of its own, and its own frame to every replica.
//
// The price is that the owner waits for all goroutines that are ready to run. Most of them take microseconds, but a
// query that computes keeps its processor for 10 ms. So the owner stops yielding when that takes too long on average.
// It tries again now and then: about once in a few hundred rounds if only queries are running. The zero value yields.
type batching struct {
	meanYield time.Duration // how long yielding takes; recent times weigh more
}

const (
	// maxMeanYield is how long yielding may take on average.
	maxMeanYield = 2 * time.Millisecond
	// Each measurement adds 1/yieldWeight of itself to the mean.
	yieldWeight = 16
	// Each round that does not yield takes 1/yieldDecay off the mean.
	yieldDecay = 1024
)

// worthwhile reports whether to yield before this round.
func (b *batching) worthwhile() bool {
	if b.meanYield <= maxMeanYield {
		return true
	}
	b.meanYield -= b.meanYield / yieldDecay
	return false
}

// observe measures how long yielding took.
func (b *batching) observe(d time.Duration) { b.meanYield += (d - b.meanYield) / yieldWeight }

// yield lets other goroutines run, if there are several writers or many sessions, and it is worthwhile.
func (s *shard) yield() {
	if len(s.writers) < 2 && !s.pacing.busy() || !s.batching.worthwhile() {
		return
	}
	before := s.node.config.Clock.Now()
	runtime.Gosched()
	s.batching.observe(s.node.config.Clock.Now().Sub(before))
}
