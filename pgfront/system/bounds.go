package system

import (
	"context"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/query/pgerror"
)

const (
	// boundsTimeout is how long a list waits for members that do not answer.
	boundsTimeout = 5 * time.Second
	// timeoutPerStream is added to boundsTimeout for each row of walle.streams.
	timeoutPerStream = 100 * time.Microsecond
)

// boundsOf returns where the listed streams begin and end, at the session's read consistency.
//
// One stream without a majority must not fail the whole list. The element for such a stream is what this node knows. It is
// nil if the node knows nothing, or if the session is linearizable. But if a linearizable query asks for just one stream
// by name, boundsOf waits and fails as a read of that stream would.
func (w *schema) boundsOf(ctx context.Context, l listing) ([]*engine.Bounds, error) {
	level := w.session.Consistency()
	linearizable := level == engine.Linearizable
	if linearizable && len(l.names) == 1 && len(l.streams) == 1 {
		b, err := w.latestBounds(ctx, l.streams[0])
		if err != nil && w.dropped(l.streams[0]) {
			return nil, nil
		}
		return []*engine.Bounds{&b}, err
	}
	bounded, cancel := context.WithTimeout(ctx, boundsTimeout+timeoutPerStream*time.Duration(len(l.streams)))
	defer cancel()
	bounds, errs := make([]*engine.Bounds, len(l.streams)), make([]error, len(l.streams))
	err := cluster.InParallel(ctx, len(l.streams), func(i int) {
		var end engine.End
		d, known := l.streams[i], false
		target := engine.Target{Stream: d.ID, Config: d.Config}
		if linearizable {
			end.Bounds, errs[i] = w.latestBounds(bounded, d)
		} else if end, errs[i] = w.cluster.Engine.Ends.Find(bounded, level, target); errs[i] != nil {
			end.Bounds, known = w.knownBounds(bounded, d)
		}
		if errs[i] == nil || known {
			bounds[i] = &end.Bounds
		}
	})
	if err != nil {
		return nil, err
	}
	for i, d := range l.streams {
		if errs[i] != nil && !w.dropped(d) {
			w.session.Warn(errBoundsUnknown(d.Name, linearizable))
			break
		}
	}
	return bounds, nil
}

// knownBounds returns what this node can find out about a stream without a majority.
func (w *schema) knownBounds(ctx context.Context, d state.Desc) (b engine.Bounds, ok bool) {
	if b, ok = w.cluster.Engine.Known(d.ID); ok || w.session.Consistency() == engine.Recent {
		return b, ok
	}
	b, err := w.cluster.Engine.Bounds(ctx, d.ID, d.Config)
	return b, err == nil
}

func errBoundsUnknown(stream string, linearizable bool) *pgerror.Error {
	shown := "null or out of date"
	if linearizable {
		shown = "null"
	}
	return pgerror.Newf(pgerrcode.Warning, "could not find out where stream \"%s\" ends", stream).
		WithDetail("Its first_entry_id and tail_entry_id are %s, and those of later streams may be too.", shown)
}

func (w *schema) latestBounds(ctx context.Context, d state.Desc) (engine.Bounds, error) {
	d, err := w.cluster.Catalog.AwaitRecovered(ctx, d)
	if err != nil {
		return engine.Bounds{}, err
	}
	b, err := w.cluster.Engine.Latest(ctx, d.ID, d.Config)
	return b, d.Ref().Named(err)
}

func (w *schema) dropped(d state.Desc) bool {
	_, exists := w.cluster.Catalog.Snapshot().StreamByID(d.ID)
	return !exists
}
