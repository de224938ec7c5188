package health

import (
	"context"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/beat"
	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/monitor/usage"
)

// Load describes the work that the sessions of a node cause. With the zero Load, no finding names a role.
type Load struct {
	Demands func() []turn.Demand
	Totals  func() map[rights.OID]usage.Totals
	// Running returns, for each role, the total time for which its unfinished statements have run.
	Running func() map[rights.OID]time.Duration
}

// overload is the part of a report that says that the node has more work than processors.
type overload struct {
	Delay   time.Duration // how long a goroutine waits for a processor
	Waiting int           // statements that wait for a turn
	Role    rights.OID    // the role that causes most of the load; 0 if no role stands out
}

const (
	// A node counts as overloaded only if most of its last loadSamples samples showed overload, so that a burst or a
	// single pause does not count.
	loadSamples = 5
	sampleEvery = time.Second

	longDelay           = 100 * time.Millisecond
	waitingPerProcessor = 4
)

// loadWatch finds out whether this node is overloaded. The goroutine of run owns it, except for found.
type loadWatch struct {
	Load
	found atomic.Pointer[overload] // nil unless the node is overloaded

	samples []*overload // oldest first; nil for a sample without overload
	// totals holds each role's time at the first overloaded sample, and the field since holds the time of that sample.
	// Both are kept until no sample shows overload.
	totals map[rights.OID]time.Duration
	since  time.Time
}

func (w *loadWatch) run(ctx context.Context) {
	for {
		pause := beat.Next(sampleEvery)
		due := time.Now().Add(pause)
		if !backoff.Sleep(ctx, pause) {
			return
		}
		runtime.Gosched() // a timer lets its goroutine skip the run queue, so yield once to measure the wait in that queue
		w.add(w.sample(time.Since(due)))
	}
}

func (w *loadWatch) add(sample *overload) {
	w.samples = append(w.samples[max(0, len(w.samples)+1-loadSamples):], sample)
	overloaded := slices.DeleteFunc(slices.Clone(w.samples), func(o *overload) bool { return o == nil })
	if len(overloaded) > loadSamples/2 {
		w.found.Store(overloaded[len(overloaded)-1])
		return
	}
	w.found.Store(nil)
	if len(overloaded) == 0 {
		w.totals = nil
	}
}

// sample measures the overload. It returns nil if the node is not overloaded.
func (w *loadWatch) sample(delay time.Duration) *overload {
	o := &overload{Delay: delay}
	var demands []turn.Demand
	if w.Demands != nil {
		demands = w.Demands()
	}
	for _, d := range demands {
		o.Waiting += d.Waiting
	}
	switch {
	case o.Waiting < waitingPerProcessor*runtime.GOMAXPROCS(0) && delay < longDelay:
		return nil
	case o.Waiting > 0:
		o.Role = rights.OID(demands[0].Role)
	case w.Totals != nil:
		o.Role = w.busiestRole()
	}
	return o
}

// busiestRole finds the cause of an overload when no statement waits for a turn, either because statements are short,
// or because the machine is so slow that their turns expire. It returns the role whose statements have run longest
// during the overload, provided that they have run for at least half of the overload's duration.
func (w *loadWatch) busiestRole() (busiest rights.OID) {
	now := w.Running()
	for role, t := range w.Totals() {
		now[role] += t.Time
	}
	if w.totals == nil {
		w.totals, w.since = now, time.Now()
	}
	longest := time.Since(w.since) / 2
	for role, t := range now {
		if ran := t - w.totals[role]; ran > longest {
			busiest, longest = role, ran
		}
	}
	return busiest
}
