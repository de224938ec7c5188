package sequencer

import (
	"context"
	"sync"
	"time"

	"github.com/walle-log/walle/engine"
)

// decision is what a sequencer has decided about a request.
type decision struct {
	answer
	inlet   *inlet
	due     time.Time     // the deadline of the request
	appends bool          // the engine has got the request's rows, and will report their outcome
	aside   bool          // the request is set aside, and gets another decision later
	refusal *engine.Error // if set, the request is not taken, and the pipe ends here
}

// flight is the queue of decisions whose answers wait for appends in flight. Answers leave in the order of the
// decisions. A decision that appends nothing still waits for the appends before it, because it may depend on them
// (S1). For example, a row may have been refused as a duplicate of an entry that is never committed.
//
// The outcomes of a claim's appends form three runs, any of which may be empty: successes, then unknown outcomes,
// then refusals. Decisions from the first refusal on get no answer. When their pipe ends, the sender learns that
// those requests were not taken, and sends them again.
type flight struct {
	wake chan struct{} // the sequencer's wake channel
	done func(engine.AppendResult)

	mu        sync.Mutex     // guards what follows, and is held while answers are passed on
	decisions fifo[decision] // the first decision, if any, waits for its append
	failure   error          // the error of the first append that failed
	doubtful  bool           // an append has had an unknown outcome
	refused   bool           // an append has been refused
	emptied   chan struct{}  // closed when there are no decisions; nil unless await is waiting
	wakes     bool           // the flight signals wake when its last decision has left
}

// callback returns the function that the engine has to call with the outcome of each append.
func (f *flight) callback() func(engine.AppendResult) {
	if f.done == nil {
		f.done = f.appended
	}
	return f.done
}

// add adds a decision, unless an append has failed.
func (f *flight) add(d decision) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.failure != nil {
		return f.failure
	}
	f.decisions.push(d)
	f.advanceLocked()
	return nil
}

// rollBack removes the last decision, whose append the engine has not started, and returns the first failure.
func (f *flight) rollBack(err error) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.decisions.unpush()
	if f.failure != nil {
		return f.failure
	}
	return err
}

func (f *flight) appended(r engine.AppendResult) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if r.Err != nil {
		// If the stream was dropped meanwhile, a reader may have seen the entries.
		kind := engine.KindOf(r.Err)
		doubtful := kind == engine.KindUnknown || kind == engine.KindNoStream || kind == engine.KindInternal
		f.doubtful, f.refused = f.doubtful || doubtful, f.refused || !doubtful
		if f.failure == nil {
			f.failure = r.Err
			signal(f.wake)
		}
	}
	first := &f.decisions.all()[0]
	first.AppendResult, first.appends = r, false
	f.advanceLocked()
}

// advanceLocked sends the answers at the head of the queue, up to the first decision whose append is still in flight.
func (f *flight) advanceLocked() {
	for ; f.decisions.len() > 0; f.decisions.pop() {
		switch d := &f.decisions.all()[0]; {
		case d.appends:
			return
		case f.refused:
		case d.inlet == nil: // the decision is for an entry that a Dispatcher's Round appends, and has no request
		case d.refusal != nil:
			d.inlet.replier.end(d.refusal)
		case d.aside:
			d.inlet.replier.aside()
		case f.doubtful:
			d.answer = answer{late: d.late}
			d.Err = f.doubtLocked()
			d.inlet.replier.answer(&d.answer)
		default:
			d.inlet.replier.answer(&d.answer)
		}
	}
	if f.emptied != nil {
		close(f.emptied)
		f.emptied = nil
	}
	if f.wakes {
		f.wakes = false
		signal(f.wake)
	}
}

// wakeWhenEmpty arranges for the sequencer to be woken once all appends in flight have finished. It does nothing if
// none is in flight.
func (f *flight) wakeWhenEmpty() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.wakes = f.decisions.len() > 0
}

func (f *flight) doubtLocked() *engine.Error {
	if engine.KindOf(f.failure) == engine.KindNoStream {
		return unknown("The stream was dropped during the append. Readers may have seen the rows.")
	}
	return unknown("The stream's sequencer has lost its claim or its majority.")
}

// err returns the error of the first append that failed.
func (f *flight) err() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.failure
}

func (f *flight) empty() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.decisions.len() == 0
}

// onTime reports whether appends are in flight, and the oldest one is within its timeout.
func (f *flight) onTime() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.decisions.len() > 0 && time.Now().Before(f.decisions.all()[0].due)
}

// await waits until all appends have their outcomes.
func (f *flight) await(ctx context.Context) error {
	f.mu.Lock()
	if f.emptied == nil {
		f.emptied = make(chan struct{})
	}
	emptied := f.emptied
	f.advanceLocked()
	f.mu.Unlock()
	select {
	case <-emptied:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// reset forgets the failure of an empty flight. If an append has had an unknown outcome, the sequencer does not know
// where the log ends, so reset keeps the failure and returns false.
func (f *flight) reset() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.doubtful {
		f.failure, f.refused = nil, false
	}
	return !f.doubtful
}
