package engine

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/replication"
)

// Patience says how long to wait for other nodes. Its callers name a timeout that suits nodes of the usual speed, and
// get more time while the nodes are slow: see replication.Pace. Any goroutine may call it.
type Patience struct{ engine *Engine }

// Pace is what this node has measured.
func (p Patience) Pace() replication.Pace { return p.engine.cfg.Pace() }

// For returns the time to wait for answers that need no disk.
func (p Patience) For(timeout time.Duration) time.Duration { return p.Pace().Stretch(timeout) }

// ForWrite returns the time to wait for a write on other nodes. This node's disk stands in for theirs. A write may have
// to wait for the sync before its own, and syncs vary.
func (p Patience) ForWrite(timeout time.Duration) time.Duration {
	return p.For(timeout) + 4*p.engine.node.SyncTimes().Recent
}

// slowSync is from when on a disk is named as the cause of a timeout.
const slowSync = time.Second

// Slowness is a sentence about what is slow, for the DETAIL of an error; "" if nothing is.
func (p Patience) Slowness() string {
	syncs := p.engine.node.SyncTimes()
	switch trip, sync := p.Pace().Trips(1), max(syncs.Recent, syncs.Oldest); {
	case sync >= max(slowSync, trip):
		return fmt.Sprintf("This node's disk is slow: a sync takes %v.", sync.Round(time.Millisecond))
	case trip > 0:
		return fmt.Sprintf("The nodes are slow: a round trip between them takes %v.", trip.Round(time.Millisecond))
	}
	return ""
}

// question is the time to wait for a member's answer.
func (p Patience) question() time.Duration { return p.For(p.engine.cfg.QuestionTimeout) }

// WithTimeout returns a context that ends when its work has made no progress For a timeout.
func (p Patience) WithTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	return p.WithTimeoutCause(ctx, timeout, context.DeadlineExceeded)
}

// WithTimeoutCause is WithTimeout with another cause.
func (p Patience) WithTimeoutCause(ctx context.Context, timeout time.Duration, cause error) (context.Context, context.CancelFunc) {
	return progress.WithLimit(ctx, func() time.Duration { return p.For(timeout) }, cause)
}

// WithLockTimeout returns the context of a claim whose client wants to wait no longer than timeout for other claims.
// The claim still gets the time to find out whether there are any, and to finish once its turn has come.
func (p Patience) WithLockTimeout(ctx context.Context, timeout time.Duration, cause error) (context.Context, context.CancelFunc) {
	won := new(atomic.Bool)
	return progress.WithLimit(context.WithValue(ctx, wonKey{}, won), func() time.Duration {
		if won.Load() { // it still looks up its name, which may wait for a write of the catalog, and a consumer's position
			return max(timeout, p.ForWrite(10*replication.UsualTrip))
		}
		return max(timeout, p.Pace().Trips(2), min(p.ForWrite(0), firstReport))
	}, cause)
}

// firstReport is by when a claim reports that slow disks are storing its term.
const firstReport = 200 * time.Millisecond

type wonKey struct{}

// reportWon tells a context of WithLockTimeout that its claim serves.
func reportWon(ctx context.Context) {
	if won, ok := ctx.Value(wonKey{}).(*atomic.Bool); ok {
		won.Store(true)
	}
}
