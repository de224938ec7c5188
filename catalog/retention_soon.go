package catalog

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/timetable"
	"github.com/walle-log/walle/replication"
)

// limited holds the streams that may keep less than before, and are trimmed without waiting for a pass.
type limited struct {
	some chan struct{} // capacity 1: signals that streams is not empty

	mu      sync.Mutex
	streams map[replication.StreamID]bool
}

// add adds d, or the stream that it has held if it is a consumer.
func (l *limited) add(d state.Desc) {
	id := d.ID
	if d.Consumer != nil {
		id = d.Consumer.Stream
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.streams[id] = true
	select {
	case l.some <- struct{}{}:
	default: // the signal is pending already
	}
}

func (l *limited) take() []replication.StreamID {
	l.mu.Lock()
	defer l.mu.Unlock()
	defer clear(l.streams)
	return slices.Sorted(maps.Keys(l.streams))
}

// retainLimited trims the limited streams until ctx ends.
func (c *Catalog) retainLimited(ctx context.Context) {
	for {
		select {
		case <-c.limited.some:
		case <-ctx.Done():
			return
		}
		ids := c.limited.take()
		timetable.Run(ctx, len(ids), c.cfg.RetainEvery/16, trimsAtOnce, func(i int) {
			if d, ok := c.Snapshot().StreamByID(ids[i]); ok {
				c.trimOrLog(ctx, d)
			}
		})
	}
}
