// Package upkeep orders the changes to what a node stores of each stream: making its replica, setting it aside and
// deleting it. The changes of one stream run one at a time, in the order in which they were asked for.
//
// Most changes write to the disk, and most are requested by the goroutine that follows the catalog. If that goroutine
// waited for a hung disk, the node's sessions would continue with outdated names, members and rights. So a caller
// waits only for a while. After that, the change is overdue: the caller continues, and the change keeps its place in
// the queue. The few steps that rely on the disk's content, such as saving the catalog, wait with Await.
//
// To test it: go test ./engine/upkeep
package upkeep

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/replication"
)

const (
	// patience is how long a caller waits for its change.
	patience = 500 * time.Millisecond
	// shortPatience replaces patience while another change is overdue, so that a hung disk costs the long wait only
	// once. It is enough for a change that needs no write.
	shortPatience = 5 * time.Millisecond
)

// Queue holds the unfinished changes of one node. Any goroutine may call it. While the disk hangs, it grows by a
// goroutine for each change of the catalog that concerns a replica on this node.
type Queue struct {
	logger *slog.Logger

	mu      sync.Mutex                    // guards what follows
	last    map[replication.StreamID]turn // the last turn of each stream with unfinished changes
	overdue map[replication.StreamID]turn // when this turn ends, the stream's overdue changes are finished
	failure error                         // the error of the first overdue change that has failed
}

// turn is one place in the queue of a stream. It is closed when its change is finished.
type turn chan struct{}

// NewQueue returns an empty Queue.
func NewQueue(logger *slog.Logger) *Queue {
	return &Queue{logger: logger, last: make(map[replication.StreamID]turn), overdue: make(map[replication.StreamID]turn)}
}

// Do runs the function change after the earlier changes of a stream, and returns that function's error. It returns nil
// as soon as the change is overdue. If an overdue change fails, all later calls of Do and Await return that error,
// since the disk is then not in the state that their callers assume.
func (q *Queue) Do(id replication.StreamID, change func() error) error {
	return q.DoAtLeast(id, change, func() bool { return true })
}

// DoAtLeast is like Do, but the change cannot become overdue until inEffect reports that its urgent part is done.
func (q *Queue) DoAtLeast(id replication.StreamID, change func() error, inEffect func() bool) error {
	result, abandoned := make(chan error), make(chan struct{})
	previous, own := q.enter(id)
	go func() {
		defer q.leave(id, own)
		previous.wait()
		err := q.failed()
		if err == nil {
			err = change()
		}
		select {
		case result <- err:
		case <-abandoned:
			q.fail(id, err)
		}
	}()
	for wait := q.patience(); ; wait = min(2*wait, patience) {
		select {
		case err := <-result:
			return err
		case <-time.After(wait):
		}
		if inEffect() {
			q.markOverdue(id)
			close(abandoned)
			return nil
		}
	}
}

// Lock waits for the earlier changes of a stream, however long the disk takes, and holds back later ones until the
// returned function is called.
func (q *Queue) Lock(id replication.StreamID) (unlock func()) {
	previous, own := q.enter(id)
	previous.wait()
	return func() { q.leave(id, own) }
}

// IsOverdue reports whether a stream has an overdue change.
func (q *Queue) IsOverdue(id replication.StreamID) bool { return q.overdueTurn(id) != nil }

// Overdue lists the streams that have overdue changes.
func (q *Queue) Overdue() []replication.StreamID {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.Sorted(maps.Keys(q.overdue))
}

// Await waits until the overdue changes of some streams are finished, or ctx ends. A change is finished when the disk
// has answered, or the node has stopped.
func (q *Queue) Await(ctx context.Context, ids ...replication.StreamID) error {
	for _, id := range ids {
		if finished := q.overdueTurn(id); finished != nil {
			select {
			case <-finished:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
	return q.failed()
}

// AwaitAll is like Await, but for all streams.
func (q *Queue) AwaitAll(ctx context.Context) error { return q.Await(ctx, q.Overdue()...) }

// enter appends a turn to the queue of a stream. previous is nil if the queue was empty.
func (q *Queue) enter(id replication.StreamID) (previous, own turn) {
	q.mu.Lock()
	defer q.mu.Unlock()
	previous, own = q.last[id], make(turn)
	q.last[id] = own
	return previous, own
}

func (t turn) wait() {
	if t != nil {
		<-t
	}
}

func (q *Queue) leave(id replication.StreamID, own turn) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.last[id] == own {
		delete(q.last, id)
	}
	if q.overdue[id] == own {
		delete(q.overdue, id)
	}
	close(own)
}

func (q *Queue) patience() time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.overdue) > 0 {
		return shortPatience
	}
	return patience
}

// markOverdue makes all unfinished changes of a stream overdue. The stream must have at least one such change.
func (q *Queue) markOverdue(id replication.StreamID) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.overdue[id] = q.last[id]
}

func (q *Queue) overdueTurn(id replication.StreamID) turn {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.overdue[id]
}

// fail records the error of an overdue change, if it has one.
func (q *Queue) fail(id replication.StreamID, err error) {
	if err != nil && q.failed() == nil {
		q.logger.Warn("a change of a replica that has waited for the disk is left to the next start", "stream", id, "reason", err)
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.failure = cmp.Or(q.failure, err)
}

func (q *Queue) failed() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.failure
}
