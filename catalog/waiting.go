package catalog

import (
	"context"
	"errors"
	"sync"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// waiting holds the requests of this node whose entries have not been applied to the catalog yet.
type waiting struct {
	mu sync.Mutex // guards what follows
	on map[state.RequestID]*waiter
}

// waiter receives the outcome of a request.
type waiter struct {
	// The field out is zero if the node has missed the outcome. That failure is only in err, because out.Err would
	// wrongly say that the catalog has refused the change.
	out  state.Outcome
	err  error              // out.Err, or an error that wraps ErrOutcomeMissed
	held bool               // the outcome has arrived, and waits for a snapshot that shows its change
	done context.CancelFunc // ends the context that add returned
}

// add returns a waiter for req, and a context that ends when the outcome arrives or ctx ends.
func (w *waiting) add(ctx context.Context, req state.RequestID) (*waiter, context.Context) {
	ctx, done := context.WithCancel(ctx)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.on == nil {
		w.on = make(map[state.RequestID]*waiter)
	}
	w.on[req] = &waiter{done: done}
	return w.on[req], ctx
}

// deliver passes an outcome to its waiter, if there is one. The updater calls it for every entry. The parameter shown
// says whether the node's snapshot already includes the entry. If it does not, the waiter is held until release.
// Otherwise the waiter would look at an older snapshot, not find its change pending there, and conclude that the
// change is complete.
func (w *waiting) deliver(req state.RequestID, out state.Outcome, shown bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if waiter := w.on[req]; waiter != nil {
		waiter.out, waiter.err, waiter.held = out, out.Err, !shown
		if shown {
			delete(w.on, req)
			waiter.done()
		}
	}
}

// release ends the waits whose outcomes arrived while the node was catching up.
func (w *waiting) release() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for req, waiter := range w.on {
		if waiter.held {
			delete(w.on, req)
			waiter.done()
		}
	}
}

// ErrOutcomeMissed is the cause of an unknown outcome on a node that fell behind by more than the system stream keeps.
var ErrOutcomeMissed = errors.New("this node has missed the outcome")

// abandon ends all waits with an unknown outcome, because this node has skipped entries and may never see the
// waiters' changes.
func (w *waiting) abandon() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, waiter := range w.on {
		waiter.out = state.Outcome{}
		waiter.err = &engine.Error{Op: "append", Stream: replication.SystemStream, Kind: engine.KindUnknown,
			Err: ErrOutcomeMissed, Hint: hintUnknown}
		waiter.done()
	}
	w.on = nil
}

// remove ends the wait for req; delivered is true if the outcome has arrived.
func (w *waiting) remove(req state.RequestID) (delivered bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	waiter := w.on[req]
	if waiter == nil {
		return true
	}
	delete(w.on, req)
	waiter.done()
	return false
}
