package client

import (
	"cmp"
	"context"
	"sync"
)

const defaultMaxSnapshots = 4

// snapshotLimit lets a few of a client's replicas copy their states at a time. Unlike in a [gate], slow work keeps its
// place: more copies would only make each slower. The zero value is ready for use.
type snapshotLimit struct {
	sized  sync.Once
	places chan struct{}
}

// enter waits for a place. The first call decides how many there are.
func (l *snapshotLimit) enter(ctx context.Context, places int) (leave func(), err error) {
	l.sized.Do(func() { l.places = make(chan struct{}, cmp.Or(max(places, 0), defaultMaxSnapshots)) })
	select {
	case l.places <- struct{}{}:
		return func() { <-l.places }, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}
