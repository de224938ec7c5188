package client

import (
	"cmp"
	"context"
	"sync"
	"time"
)

const defaultMaxSnapshots = 4

// These limit how long work may go without a sign of progress before it loses its place.
const (
	snapshotStall   = 10 * time.Second // in the program, between two parts
	checkpointStall = 5 * time.Minute  // in Checkpoint or Fetch, which give no such sign
	transferStall   = time.Minute      // while a part travels, perhaps on a slow link
)

// snapshotLimit lets a few of a client's replicas copy their states at a time. Unlike in a [gate], slow work keeps its
// place: more copies would only make each slower. Work that stalls goes on without its place, since it may hang, or wait
// for a replica that has none yet. The zero value is ready for use.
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

// snapshotPlace is a place in a snapshotLimit. Work outside the limit has nil.
type snapshotPlace struct {
	free  func()
	stall *time.Timer
}

// keep holds the place for the duration d from now on, unless the place is already lost.
func (p *snapshotPlace) keep(d time.Duration) {
	if p != nil {
		p.stall.Reset(d)
	}
}

func (p *snapshotPlace) leave() {
	p.stall.Stop()
	p.free()
}
