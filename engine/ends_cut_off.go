package engine

import (
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/replication"
)

// When no majority has answered a Fresh read, the next Fresh reads fail at once, so that their clients can move to
// another node. Meanwhile the node keeps asking in the background, for as long as the stream has readers. So reads
// succeed again as soon as a majority is back.

// isCutOff reports whether the node is asking the members in the background, and no majority has answered yet. The call
// counts as a read of the stream, so the background questions continue.
func (s *Ends) isCutOff(id replication.StreamID) bool {
	e := s.engine
	e.mu.Lock()
	defer e.mu.Unlock()
	c := e.cache[id]
	if !c.watched || !c.unanswered || c.linksChanged() {
		return false
	}
	c.until = e.cfg.Clock.Now().Add(retryAfter)
	e.cache[id] = c
	return true
}

// errCutOff is the error of a Fresh search that has given up on a majority. A search gives up only if this node has
// read the stream before. So if the node has a replica, the hint suggests a Recent read.
func (q *Search) errCutOff() error {
	err := &Error{Op: "read", Stream: q.target.Stream, Kind: KindNoQuorum,
		Detail: "This node cannot tell whether it has all acknowledged rows."}
	if q.hosted {
		err.Hint = "Try again, or on another node. SET read_consistency = 'recent' reads the rows that this node knows."
	}
	return err
}

// finishAsking takes over the question of a read that was cancelled. Otherwise readers with a short timeout would never
// find out that there is no majority, and each of them would time out.
func (s *Ends) finishAsking(t Target) {
	e := s.engine
	e.mu.Lock()
	defer e.mu.Unlock()
	if _, running := s.finishing.LoadOrStore(t.Stream, true); running || e.closing.Err() != nil {
		return
	}
	e.renewals.Go(func() {
		defer s.finishing.Delete(t.Stream)
		if _, answered, err := e.askMajority(e.closing, t.Stream, t.Config, true); err == nil && !answered {
			s.watchCutOff(t)
		}
	})
}

// watchCutOff begins to ask in the background.
func (s *Ends) watchCutOff(t Target) {
	e := s.engine
	e.mu.Lock()
	defer e.mu.Unlock()
	c := e.cache[t.Stream]
	if c.watched || !c.unanswered || e.closing.Err() != nil {
		return
	}
	c.watched = true
	e.cache[t.Stream] = c
	e.renewals.Go(func() {
		for {
			next := e.uptime() + s.timeout()
			t.Config = e.newest(t.Stream, t.Config)
			answered := isMajority(e.statuses(e.closing, t.Stream, t.Config, false, e.Patience.question()), t.Config)
			if !s.keepWatching(t.Stream, answered) || !backoff.Sleep(e.closing, next-e.uptime()) {
				return
			}
		}
	})
}

// keepWatching reports whether to ask again. If not, the next read asks by itself.
func (s *Ends) keepWatching(id replication.StreamID, answered bool) bool {
	e := s.engine
	e.mu.Lock()
	defer e.mu.Unlock()
	c, known := e.cache[id]
	if known {
		c.watched = !answered && c.unanswered && e.cfg.Clock.Now() < c.until
		e.cache[id] = c
	}
	return c.watched
}
