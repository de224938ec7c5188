package session

import (
	"context"
	"fmt"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/replication"
)

// commitFeed tells a listener of the commits of its stream.
type commitFeed struct {
	*listener
	batch time.Duration // the minimum time between two notifications
	// A pin without bounds. It serves only to detect a recovery, which interrupts the permit's wait.
	history *engine.Pin
	seen    replication.EntryID
}

// followCommits returns the feed for the commits from now on.
func (l *listener) followCommits(ctx context.Context) (feed, error) {
	e := l.session.node.cfg.Engine
	f := &commitFeed{listener: l, batch: l.session.settings.Timeouts.Batch, history: e.Pins.Begin(l.desc.ID, l.desc.Config)}
	b, err := e.Bounds(ctx, l.desc.ID, l.desc.Config)
	f.seen = b.Commit
	return f.next, err
}

func (f *commitFeed) next(ctx context.Context) error {
	if f.history.Check() != nil {
		return f.restart(ctx)
	}
	tail, err := f.session.node.cfg.Engine.WaitCommit(ctx, f.desc.ID, f.desc.Config, f.seen)
	if err == nil && ctx.Err() == nil && tail > f.seen {
		f.tell(ctx, tail)
	}
	return err
}

// restart resumes the feed after a recovery, which may reuse the ids of lost entries. New entries with such ids may
// be committed already, so the client is told where the stream ends now.
func (f *commitFeed) restart(ctx context.Context) error {
	cfg := &f.session.node.cfg
	history := cfg.Engine.Pins.Begin(f.desc.ID, f.desc.Config)
	now, _ := cfg.Catalog.Snapshot().StreamByID(f.desc.ID)
	if _, err := cfg.Catalog.AwaitRecovered(ctx, now); err != nil {
		return err
	}
	b, err := cfg.Engine.Latest(ctx, f.desc.ID, f.desc.Config)
	if err == nil {
		f.history = history
		f.tell(ctx, b.Commit)
	}
	return err
}

func (f *commitFeed) tell(ctx context.Context, tail replication.EntryID) {
	f.seen = tail
	f.notify(fmt.Sprint(uint64(tail)))
	if f.batch > 0 {
		backoff.Sleep(ctx, f.batch)
	}
}
