package supervisor

import (
	"slices"
	"time"
)

const (
	maxInFlight = 4
	nearby      = time.Millisecond // if appends are this quick, overlapping them would save commits little time
	remembered  = 256              // how many recent appends are remembered
)

// window limits the appends in flight. With one append in flight, a commit first waits for the rest of the previous
// append. With several, fewer commits share an append, and each append costs processor time on all replicas. So several
// appends in flight pay off only while an append spends most of its time in the network, and not in queues. The
// quickest of the recent appends serves as an estimate of the round trip.
//
// A window belongs to one goroutine, but any goroutine may end an append.
type window struct {
	inFlight int
	ended    chan time.Duration // how long each append took
	recent   []time.Duration    // oldest first
}

func newWindow() *window { return &window{ended: make(chan time.Duration, maxInFlight)} }

// await returns when another append may begin.
func (w *window) await() {
	for len(w.ended) > 0 || w.inFlight >= w.limit() {
		w.recent = append(w.recent, <-w.ended)
		w.recent = w.recent[max(0, len(w.recent)-remembered):]
		w.inFlight--
	}
}

func (w *window) limit() int {
	if len(w.recent) == 0 {
		return 1
	}
	if way, last := slices.Min(w.recent), w.recent[len(w.recent)-1]; way < nearby || last > 2*way {
		return 1
	}
	return maxInFlight
}

// begin counts an append until end is called.
func (w *window) begin() (end func()) {
	w.inFlight++
	began := time.Now()
	return func() { w.ended <- time.Since(began) }
}
