package engine

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/replication"
)

// Patience says how long to wait for other nodes. Its callers give a timeout that suits nodes of the usual speed, and
// Patience lengthens it while the nodes are slow: see replication.Pace. Any goroutine may call it.
type Patience struct{ engine *Engine }

// Pace is what this node has measured.
func (p Patience) Pace() replication.Pace { return p.engine.cfg.Pace() }

// For returns the time to wait for answers that need no disk.
func (p Patience) For(timeout time.Duration) time.Duration { return p.Pace().Stretch(timeout) }

// ForWrite returns the time to wait for a write on other nodes. It assumes that their disks are as fast as this
// node's. It allows for four syncs, because a write may have to wait for the sync before its own, and sync times
// vary.
func (p Patience) ForWrite(timeout time.Duration) time.Duration {
	return p.For(timeout) + 4*p.engine.node.SyncTimes().Recent
}

// slowSync is the sync time from which an error names the disk as the cause of a timeout.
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

// WithTimeout returns a context that ends when its work has made no progress for timeout, as lengthened by For.
func (p Patience) WithTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	return p.WithTimeoutCause(ctx, timeout, context.DeadlineExceeded)
}

// WithTimeoutCause is WithTimeout with another cause.
func (p Patience) WithTimeoutCause(ctx context.Context, timeout time.Duration, cause error) (context.Context, context.CancelFunc) {
	return progress.WithLimit(ctx, func() time.Duration { return p.For(timeout) }, cause)
}

// WithLockTimeout returns the context for a claim whose client wants to wait no longer than timeout for other claims.
// However short the timeout, the claim gets enough time to find out whether there are other claims, and to finish
// once its turn has come.
func (p Patience) WithLockTimeout(ctx context.Context, timeout time.Duration, cause error) (context.Context, context.CancelFunc) {
	won := new(atomic.Bool)
	return progress.WithLimit(context.WithValue(ctx, wonKey{}, won), func() time.Duration {
		if won.Load() {
			// The caller still has to look up the stream's name, which may wait for a catalog write, and a consumer's
			// position.
			return max(timeout, p.ForWrite(10*replication.UsualTrip))
		}
		return max(timeout, p.Pace().Trips(2), min(p.ForWrite(0), firstReport))
	}, cause)
}

// firstReport is the time within which a claim first reports progress while slow disks store its term.
const firstReport = 200 * time.Millisecond

type wonKey struct{}

// reportWon tells a context of WithLockTimeout that its claim has succeeded.
func reportWon(ctx context.Context) {
	if won, ok := ctx.Value(wonKey{}).(*atomic.Bool); ok {
		won.Store(true)
	}
}
