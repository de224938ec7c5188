package client

import (
	"context"
	"sync/atomic"
)

// event wakes the goroutines that wait for a condition. Without waiters, notify costs one atomic load.
type event struct{ waiters atomic.Pointer[chan struct{}] }

// notify must be called after each change that may make a condition true.
func (e *event) notify() {
	if e.waiters.Load() == nil {
		return
	}
	if ch := e.waiters.Swap(nil); ch != nil {
		close(*ch)
	}
}

// await returns when condition is true, or with the cause of ctx.
func (e *event) await(ctx context.Context, condition func() bool) error {
	for !condition() {
		ch := e.waiters.Load()
		if ch == nil {
			if ch = new(make(chan struct{})); !e.waiters.CompareAndSwap(nil, ch) {
				continue
			}
		}
		if condition() {
			break
		}
		select {
		case <-*ch:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// signal wakes the one goroutine that waits on a channel with a capacity of 1, now or at its next wait.
func signal(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}
