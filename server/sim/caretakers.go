package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/sequencer"
)

// hasCaretakers reports whether the run has clients that keep reading its shared streams. Steady reads start a
// caretaker: a sequencer that exists only for its node's reads, and hands the stream over to a member that keeps
// appending. A caretaker starts only on an idle stream, so these are the runs in which the appends pause: see
// awaitLull. Scripted tests have the seed 0.
func (w *world) hasCaretakers() bool {
	return w.weights.shared && w.options.Seed%3 == 0 && w.options.Seed > 0 && w.weights.length > 0
}

// sequencerLimits returns the sequencer limits for all nodes. In a run with caretakers, a few reads or appends are
// enough to move a sequencer. In half of those runs that have small worlds, a sequencer also stops during each pause
// of the appends.
func (w *world) sequencerLimits() sequencer.Config {
	limits, r := w.weights.limits, w.chance(forCaretakers)
	if w.hasCaretakers() {
		limits.Steady = sequencer.Steady{Count: 1 + r.IntN(3), For: between(r, 0, 10*time.Millisecond)}
		if w.options.Small && r.IntN(2) == 0 {
			limits.IdleAfter = between(r, 200*time.Millisecond, 500*time.Millisecond)
		}
	}
	return limits
}

// startSteadyReaders starts a client that keeps reading the shared streams, on about two thirds of the nodes.
func (w *world) startSteadyReaders() {
	for i, h := range w.hosts {
		if r := w.chance(forCaretakers, uint64(i)); w.hasCaretakers() && r.IntN(3) > 0 {
			w.calls.start(fmt.Sprint("steady reader on ", h), func() { w.readSteadily(h, r) })
		}
	}
}

func (w *world) readSteadily(h *host, r *rand.Rand) {
	for !w.stopping() {
		time.Sleep(about(r, 40*time.Millisecond))
		p := h.running()
		if p == nil || !p.connect() {
			continue
		}
		s := newSession(p)
		for d := range s.catalog.Snapshot().Streams() {
			if d.Shared && caughtUp(s.catalog) {
				ctx, cancel := context.WithTimeout(p.serving, lookupTimeout)
				_, _ = s.checkedEnd(ctx, engine.Fresh, d) // faults may stop a read
				cancel()
			}
		}
		p.sessions.Done()
	}
}
