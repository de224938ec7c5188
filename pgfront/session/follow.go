package session

import (
	"context"
	"math"
	"strconv"
	"time"

	"github.com/jackc/pgproto3/v2"

	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/replication"
)

// Follow counts the session as a follower of the stream, until the returned function is called.
func (s readingSession) Follow(id replication.StreamID) (end func()) {
	s.conn.CapUnsent(s.node.cfg.UnsentCap())
	s.followers++
	s.followed = true
	s.tailed.add(id, s.settings.Wants("WARNING"))
	s.node.cfg.Metrics.Tails.Add(1)
	s.out.box.SetWriteTimeout(s.settings.Timeouts.Follower)
	endWait := s.life.Await()
	return func() {
		s.node.cfg.Metrics.Tails.Add(-1)
		s.tailed.remove(id)
		s.followers--
		if s.followers == 0 {
			s.out.box.SetWriteTimeout(0)
		}
		endWait()
	}
}

// AwaitTails implements query.TailWaiter.
func (q *QuerySession) AwaitTails(ctx context.Context, ready <-chan struct{}) error {
	q.session.life.Turns().Rest()
	return q.session.awaitEntries(ctx, reading.Place{}, func(ctx context.Context) error {
		select {
		case <-ready:
			return nil
		case <-ctx.Done():
			return reading.ErrWaitEnded(ctx)
		}
	})
}

// awaitEntries flushes the rows produced so far, and calls the function wait. It interrupts that function to send each
// heartbeat, and when a FETCH has waited long enough. The place is zero if the session waits for several streams.
func (s *Session) awaitEntries(ctx context.Context, at reading.Place, wait func(context.Context) error) error {
	if err := s.out.MustHaveNoGaps(); err != nil {
		return err
	}
	began := time.Now()
	if s.out.Len() > 0 || s.out.quietSince.Before(s.tx.statementAt) {
		s.out.quietSince = began
	}
	s.out.Flush()
	s.out.endRows()
	if err := s.out.box.Err(); err != nil {
		return err
	}
	until := reading.FetchDeadline(ctx)
	if soon := time.Now().Add(fetchGrace); !until.IsZero() && until.Before(soon) {
		until = soon
	}
	for {
		deadline, err := s.beatIfDue(at, began)
		if err != nil {
			return err
		}
		if deadline.IsZero() || (!until.IsZero() && until.Before(deadline)) {
			deadline = until
		}
		some, cancel := ctx, context.CancelFunc(func() {})
		if !deadline.IsZero() {
			some, cancel = context.WithDeadline(ctx, deadline)
		}
		s.meter.WaitFor(func() { err = wait(some) })
		passed := some.Err() != nil && ctx.Err() == nil
		cancel()
		switch {
		case !passed || !reading.WaitEnded(err):
			return err
		case !until.IsZero() && !time.Now().Before(until):
			return relation.ErrPaused
		}
	}
}

// beatIfDue sends a heartbeat if the client has received nothing for heartbeat_interval. Entries that the query has
// filtered out do not count as received. It returns when the next heartbeat is due, or zero if heartbeats are off.
//
// A client may use a heartbeat's value as its position, so the value normally stays at the last entry that the tail has
// read. The exception is when no entry has arrived for a whole interval. The tail is then known to be at the end of the
// stream, so the heartbeat names the stream's last entry. That moves the position forward even for a tail that reads
// only the entries of one key.
func (s *Session) beatIfDue(at reading.Place, idleSince time.Time) (next time.Time, err error) {
	interval := s.settings.Timeouts.Heartbeat
	if interval == 0 {
		return time.Time{}, nil
	}
	if time.Since(s.out.quietSince) >= interval {
		switch {
		case s.life.Progress().Recent(): // a heartbeat would wrongly imply that no entry is on its way
		case !s.tailed.checkReach(): // this node cannot know that the streams are idle
		case time.Since(idleSince) < interval:
			err = s.heartbeat(at.Stream, at.Last)
		default:
			err = s.heartbeat(at.Stream, math.MaxInt64)
		}
		s.out.quietSince = time.Now()
	}
	return s.out.quietSince.Add(interval), err
}

// heartbeatStatus is the name of the ParameterStatus message that serves as a heartbeat. Drivers store such
// parameters silently, so it does not disturb the application.
const heartbeatStatus = "walle.heartbeat"

// heartbeat sends the client the id of the stream's last committed entry, as far as this node knows. The id is capped
// at the given limit. r may be nil.
func (s *Session) heartbeat(r *reading.Stream, limit replication.EntryID) error {
	tail := ""
	if r != nil {
		// If this node has no replica, this is what the members last reported.
		known, _ := s.node.cfg.Engine.Known(r.Planned().ID)
		tail = strconv.FormatUint(uint64(min(known.Commit, limit)), 10)
	}
	s.out.Send(&pgproto3.ParameterStatus{Name: heartbeatStatus, Value: tail})
	s.out.Flush()
	return s.out.box.Err()
}

// fetchGrace is the minimum time that a FETCH waits, so that it returns the entries that already exist.
const fetchGrace = 10 * time.Millisecond
