// Package progress has timeouts that measure how long work has stood still, and not how long it takes.
//
// No fixed timeout suits bulk data: 16 MB cross one link in 10 ms, and another in 13 s. A timeout that is too
// short for the link fails every attempt. So the code that moves the bytes calls Report, which restarts the
// timeout of each caller above it that has used WithTimeout. The context connects the two, so the layers between
// them need not know.
//
// Report only work that is done and kept, such as a piece that has arrived. A retry or a heartbeat is no progress.
//
// To test it: go test ./internal/progress
package progress

import (
	"context"
	"sync"
	"time"
)

type observerKey struct{}

// Report says that the work of ctx has advanced. Any goroutine may call it.
func Report(ctx context.Context) {
	if observe, ok := ctx.Value(observerKey{}).(func()); ok {
		observe()
	}
}

// WithObserver returns a context whose reports call observe, and are then passed on to parent. observe must not block.
func WithObserver(parent context.Context, observe func()) context.Context {
	return context.WithValue(parent, observerKey{}, func() {
		observe()
		Report(parent)
	})
}

// WithTimeout returns a context that ends once there has been no report for timeout. It has no deadline of its own, and
// its cause is context.DeadlineExceeded.
func WithTimeout(parent context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	return WithTimeoutCause(parent, timeout, context.DeadlineExceeded)
}

// WithTimeoutCause is WithTimeout with another cause.
func WithTimeoutCause(parent context.Context, timeout time.Duration, cause error) (context.Context, context.CancelFunc) {
	return WithLimit(parent, func() time.Duration { return timeout }, cause)
}

// WithLimit is like WithTimeoutCause, for a timeout that may grow while the work runs. It calls the function limit
// again when the time is up.
func WithLimit(parent context.Context, limit func() time.Duration, cause error) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	var (
		mu       sync.Mutex // guards the next two
		reported = time.Now()
		timer    *time.Timer
	)
	mu.Lock()
	defer mu.Unlock()
	timer = time.AfterFunc(limit(), func() {
		mu.Lock()
		defer mu.Unlock()
		if left := limit() - time.Since(reported); left > 0 && ctx.Err() == nil {
			timer.Reset(left)
		} else {
			cancel(cause)
		}
	})
	restart := func() {
		mu.Lock()
		defer mu.Unlock()
		reported = time.Now()
	}
	return WithObserver(ctx, restart), func() {
		cancel(nil)
		timer.Stop()
	}
}
