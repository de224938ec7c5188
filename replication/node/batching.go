package node

import (
	"runtime"
	"time"
)

// batching makes rounds larger. Before a round the owner yields, so that other
// goroutines can add to its inbox. When a session appends, it wakes the owner, and Go
// runs the goroutine that was woken last first: before other sessions whose clients have
// sent something. Without yielding, each append of many sessions would get a round of its
// own, and a frame to every replica.
//
// The price is that the owner waits for all goroutines that are ready to run. Mostly
// they take some microseconds, but a query that computes keeps its processor for 10 ms.
// So the owner stops yielding when it takes too long on average, and tries again now and
// then: when only queries run, in one round of some hundred. The zero value yields.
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
