package copying

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/session"
)

// copyGroups appends the rows of a COPY that is too large for one group: each chunk is a group, and several may be in
// flight. After a failure, the stream has a prefix of the input.
type copyGroups struct {
	plan *Plan
	bulk *session.Bulk

	running sync.WaitGroup // groups in flight
	mu      sync.Mutex     // guards what follows
	copyOutcome
	failedGroup int // the number of the group that has failed
}

// copyOutcome is the outcome of appending the rows of a COPY.
type copyOutcome struct {
	durable int   // how many rows at the start of the input are durable
	unknown int   // how many rows after those may or may not be in the stream
	failed  error // the error of the earliest group that failed
}

// appendAll appends all groups of the spool, which is the temporary file with the COPY's rows. It appends nothing unless
// there is room for all rows. Once started, it ignores a cancellation or a disconnect, because stopping would leave a
// partial COPY.
func (c *copyGroups) appendAll(ctx context.Context, spool *copySpool) copyOutcome {
	s := c.plan.session
	if err := cmp.Or(checkRoom(ctx, s, c.bulk.Desc(), spool), ctx.Err()); err != nil {
		return copyOutcome{failed: err}
	}
	ctx, cancel := s.Unlimited().Uninterrupted(ctx)
	defer cancel()
	defer c.bulk.OutliveClient(false)
	for number, chunk := range spool.chunks {
		payloads, err := spool.read(chunk)
		s.Node().Turns().NoteLogUse(time.Now())
		s.Life().Turns().Pause() // the group may have to wait for those in flight
		if c.plan.mayConflict(c.bulk.Desc()) {
			c.running.Wait() // a conflict does not stop later groups, so one sent now could land after a refused one
		}
		if c.hasFailed() {
			break
		}
		answer := c.expect(number, chunk.rows)
		if err == nil {
			err = c.bulk.Start(ctx, payloads, func(err error) { answer(chunk.rows, err) })
		}
		if err != nil {
			answer(0, err)
		}
		c.bulk.OutliveClient(true)
	}
	return c.outcome()
}

// expect counts a group as in flight until the returned function is called, or until the session stops waiting: see
// session.UnlimitedWaits.
func (c *copyGroups) expect(number, rows int) (answer func(rows int, err error)) {
	c.running.Add(1)
	disarm := context.AfterFunc(c.plan.session.Unlimited().Over(), func() { c.answered(number, rows, session.ErrAbandoned(c.plan.desc.ID)) })
	return func(rows int, err error) {
		if disarm() {
			c.answered(number, rows, err)
		}
	}
}

// answered notes the outcome of a group. Any goroutine may call it.
func (c *copyGroups) answered(number, rows int, err error) {
	defer c.running.Done()
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case err == nil:
		c.durable += rows
	case engine.KindOf(err) == engine.KindUnknown:
		c.unknown += rows
	}
	if err != nil && (c.failed == nil || number < c.failedGroup) {
		c.failed, c.failedGroup = err, number
	}
}

func (c *copyGroups) hasFailed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.failed != nil
}

// outcome waits for the groups in flight, and returns the result. It must wait for all of them, because the groups
// after a refused one fail too, and their errors may arrive first.
func (c *copyGroups) outcome() copyOutcome {
	c.running.Wait()
	return c.copyOutcome
}
