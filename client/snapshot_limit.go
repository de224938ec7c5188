package client

import (
	"cmp"
	"context"
	"sync"
	"time"
)

const defaultMaxSnapshots = 4

// A replica that writes or restores a snapshot holds one of the few places in a snapshotLimit. These durations say how
// long the replica may go without a sign of progress before it loses that place.
const (
	snapshotStall   = 10 * time.Second // in the program's callback, between two parts of a snapshot
	checkpointStall = 5 * time.Minute  // in Checkpoint or Fetch, which give no such sign
	transferStall   = time.Minute      // while a part is sent or received, perhaps on a slow link
)

// snapshotLimit is a semaphore that limits how many of a client's replicas write or restore a snapshot or a checkpoint
// at a time. Each of these replicas holds one place. Unlike in a [gate], a slow replica keeps its place, because more
// copies at once would only make each slower. A replica that makes no progress at all loses its place, and goes on
// without one. Such a replica may hang for good, or may be waiting for another replica that needs a place. The zero
// value is ready for use.
type snapshotLimit struct {
	sized  sync.Once
	places chan struct{}
}

// enter waits for a place. The first call sets the number of places.
func (l *snapshotLimit) enter(ctx context.Context, places int) (*snapshotPlace, error) {
	l.sized.Do(func() { l.places = make(chan struct{}, cmp.Or(max(places, 0), defaultMaxSnapshots)) })
	select {
	case l.places <- struct{}{}:
		free := sync.OnceFunc(func() { <-l.places })
		return &snapshotPlace{free, time.AfterFunc(snapshotStall, free)}, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// snapshotPlace is a place that a replica holds in a snapshotLimit. A snapshot that does not count towards the limit
// has a nil *snapshotPlace, on which keep does nothing.
type snapshotPlace struct {
	free  func()
	stall *time.Timer
}

// keep reports progress: the place is now freed after the duration d, unless keep is called again. A place that has
// been freed already is not regained.
func (p *snapshotPlace) keep(d time.Duration) {
	if p != nil {
		p.stall.Reset(d)
	}
}

func (p *snapshotPlace) leave() {
	p.stall.Stop()
	p.free()
}
