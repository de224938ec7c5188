package client

import (
	"context"
	"sync"
)

// Sync waits until this instance, whether or not it leads, has applied every command that was acknowledged before the
// call. It asks the cluster; concurrent calls share a request.
//
// Reads after Sync are linearizable among themselves, and so are reads after Confirm. If you mix the two, no read misses
// an acknowledged command, but a follower may show one a moment before the leader does. If you use ErrRebuild, see
// [Replica.Update].
func (r *Replica) Sync(ctx context.Context) error {
	ctx, cancel := either(ctx, r.ctx)
	defer cancel()
	tail, err := r.tails.get(ctx, r.driver.tail)
	if err != nil {
		return err
	}
	return r.machine.await(ctx, tail)
}

// tailQueue lets concurrent calls share a request for the tail. A call cannot join the request in flight, whose answer
// may be older than the call, so it joins the next one.
type tailQueue struct {
	inFlight sync.Mutex
	mu       sync.Mutex // guards next
	next     *tailRequest
}

type tailRequest struct {
	done chan struct{}
	tail int64
	err  error
}

func (q *tailQueue) get(ctx context.Context, ask func() (int64, error)) (int64, error) {
	q.mu.Lock()
	if q.next == nil {
		q.next = &tailRequest{done: make(chan struct{})}
		go q.send(q.next, ask)
	}
	r := q.next
	q.mu.Unlock()
	select {
	case <-r.done:
		return r.tail, r.err
	case <-ctx.Done():
		return 0, context.Cause(ctx)
	}
}

func (q *tailQueue) send(r *tailRequest, ask func() (int64, error)) {
	q.inFlight.Lock()
	defer q.inFlight.Unlock()
	q.mu.Lock()
	q.next = nil
	q.mu.Unlock()
	r.tail, r.err = ask()
	close(r.done)
}
