package memory

import (
	"cmp"
	"context"

	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// A statement notices a cancellation only between two values. But computing one value from large arguments can take
// seconds, in libraries that take no context. Such a computation therefore runs on its own goroutine. A cancelled
// statement abandons that goroutine, which runs to its end and discards the result.

// maxDetached limits the abandoned computations of a process, since each keeps its arguments in memory. At the limit,
// a cancelled statement waits for its computation to end.
const maxDetached = 4

// RunDetached runs compute on another goroutine and returns its result. If ctx ends first, it returns the cause and
// leaves compute running. So compute must not use anything that changes after the statement ends.
func (l *Limit) RunDetached(ctx context.Context, compute func() (datum.Value, error)) (datum.Value, error) {
	type outcome struct {
		value datum.Value
		err   error
	}
	turn.LongStep(ctx)
	done := make(chan outcome, 1)
	go func() {
		var o outcome
		defer func() { done <- o }()
		defer pgerror.Recover(&o.err)
		o.value, o.err = compute()
	}()
	select {
	case o := <-done:
		return o.value, cmp.Or(ctx.Err(), o.err)
	case <-ctx.Done():
		if l == nil {
			return datum.Value{}, ctx.Err()
		}
	}
	select {
	case <-done:
	case l.detached <- struct{}{}:
		go func() { <-done; <-l.detached }()
	}
	return datum.Value{}, ctx.Err()
}
