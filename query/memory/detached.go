package memory

import (
	"cmp"
	"context"

	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// A cancel is noticed between two values. One value may take seconds by itself if it is made of
// large ones, in libraries that know no context. So what works on large values has a goroutine of
// its own, which a cancelled statement leaves behind: it ends with its value, which is thrown away.

// maxDetached limits how many computations a process may have left behind, each with its arguments.
// While there are as many, a cancelled statement waits for its own.
const maxDetached = 4

// RunDetached returns what compute does, or why ctx has ended if that comes first; then compute goes on.
// It may use nothing that others change when the statement is over.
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
