package pgfront

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
)

// messageBudget is the memory that the large messages and rows of all sessions may take on their
// way. A session takes what one of them needs before it reads or makes it. While others
// have all of it, the session waits, and its client with it. What is short never waits.
//
// There is no limit to how long a session may hold its part: its client need not send the rest of a
// message, nor read a row. So the session that is next waits for a moment only. After that it goes by
// what is really on the heap. The heap alone would not do: a hundred sessions that begin at once would
// find it empty.
type messageBudget struct {
	limit  int64
	left   *semaphore.Weighted
	memory heap
	turn   chan struct{} // holds the session that is next

	mu      sync.Mutex // guards entered
	entered time.Time  // when the last session that had to wait was let in
}

// heap is a memory.Limit, or a memory.Role within it.
type heap interface {
	Fits(bytes int64) bool
	Check() error
}

const (
	// budgetMoment is how long the session that is next waits for others to give back.
	budgetMoment = 200 * time.Millisecond
	// budgetTimeout is how long a session waits while none is let in.
	budgetTimeout = 30 * time.Second
)

func newMessageBudget(limit int64, memory heap) *messageBudget {
	return &messageBudget{limit: limit, left: semaphore.NewWeighted(limit), memory: memory, turn: make(chan struct{}, 1)}
}

// forRole returns the same budget with a queue of its own, so that a role that has no memory left does not hold up others.
func (b *messageBudget) forRole(memory heap) *messageBudget {
	return &messageBudget{limit: b.limit, left: b.left, memory: memory, turn: make(chan struct{}, 1)}
}

// tryAcquire takes size bytes if they are there. size is at most limit.
func (b *messageBudget) tryAcquire(size int64) bool { return b.left.TryAcquire(size) }

// give gives back what was taken.
func (b *messageBudget) give(size int64) { b.left.Release(size) }

// await is take for a session that has to wait. Without an error it may go on, but taken is
// false if it has nothing to give back.
func (b *messageBudget) await(ctx context.Context, size int64) (taken bool, err error) {
	began := time.Now()
	select {
	case b.turn <- struct{}{}:
		defer func() { <-b.turn }()
	case <-ctx.Done():
		return false, ctx.Err()
	}
	for {
		moment, cancel := context.WithTimeout(ctx, budgetMoment)
		err := b.left.Acquire(moment, size)
		cancel()
		switch {
		case ctx.Err() != nil:
			if err == nil {
				b.give(size)
			}
			return false, ctx.Err()
		case err == nil, b.memory.Fits(size):
			b.enter()
			return err == nil, nil
		case time.Since(b.lastEntry(began)) > budgetTimeout:
			return false, errBudgetSpent
		}
	}
}

func (b *messageBudget) enter() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.entered = time.Now()
}

// lastEntry is when the last session was let in, or began if that is later.
func (b *messageBudget) lastEntry(began time.Time) time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.entered.After(began) {
		return b.entered
	}
	return began
}
