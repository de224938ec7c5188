package catalog

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/walle-log/walle/replication"
)

// A Queue tells one job of package control which streams need its attention. It holds a stream at most once, so it is
// bounded by the number of streams, and adding never waits.
type Queue struct {
	filled chan struct{} // capacity 1: signals that streams is not empty

	mu      sync.Mutex // guards streams
	streams map[replication.StreamID]bool
}

func newQueue() *Queue {
	return &Queue{filled: make(chan struct{}, 1), streams: make(map[replication.StreamID]bool)}
}

// add adds a stream. The current snapshot must show the change already, or the job would find nothing to do.
func (q *Queue) add(id replication.StreamID) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.streams[id] = true
	select {
	case q.filled <- struct{}{}:
	default: // a signal is already pending
	}
}

// Take waits for streams, and removes and returns all of them in the order of their ids. It returns none if ctx ends.
func (q *Queue) Take(ctx context.Context) []replication.StreamID {
	select {
	case <-q.filled:
	case <-ctx.Done():
		return nil
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	defer clear(q.streams)
	return slices.Sorted(maps.Keys(q.streams))
}
