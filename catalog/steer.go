package catalog

import (
	"context"
	"time"

	"github.com/walle-log/walle/replication"
)

// While members change, an append needs a majority of the new members too. So the node of the writer has two duties
// that cannot wait for the mover's next visit: to move the writer, and to take the change back if new members are lost.

const (
	// steerEvery is how often a node looks whether its appends wait for new members, and how long they may. A connection
	// that breaks is back within that time, and a new member may have copied for hours.
	steerEvery = 250 * time.Millisecond
	// steerAsks is how long new members have to answer then.
	steerAsks = 500 * time.Millisecond
)

// steered is a stream with a writer on this node whose members change.
type steered struct {
	id     replication.StreamID
	moved  chan struct{}            // capacity 1: signals a new configuration
	number replication.ConfigNumber // the configuration that the writer has moved to
	commit replication.EntryID      // at time since
	since  time.Time                // when appends last made progress, as far as was seen
	hurry  bool                     // appends wait for the next configuration
}

// steer sees to the writer that this node has on a stream, if there is one, until the members do not change any more.
func (m *mover) steer(id replication.StreamID) {
	if !m.catalog.cfg.Engine.HasClaim(id) {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.steered[id]
	if s == nil {
		s = &steered{id: id, moved: make(chan struct{}, 1)}
		m.steered[id] = s
		m.catalog.running.Go(func() { m.keepSteering(m.catalog.closing, s) })
	}
	select {
	case s.moved <- struct{}{}:
	default:
	}
}

func (m *mover) keepSteering(ctx context.Context, s *steered) {
	for {
		links := m.catalog.cfg.Links()
		pause := m.steerOnce(ctx, s)
		if pause == 0 && m.endSteering(s) {
			return
		}
		select {
		case <-s.moved:
		case <-links:
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
	}
}

// steerOnce does what can be done now, and returns when to look again; 0: nothing is left to do.
func (m *mover) steerOnce(ctx context.Context, s *steered) time.Duration {
	c := m.catalog
	d, ok := c.Snapshot().Describe(s.id)
	if !ok || !c.cfg.Engine.HasClaim(s.id) {
		return 0
	}
	if s.number < d.Config.Number {
		rest := moveTurn
		if s.hurry {
			rest = followPatience
		}
		if !d.LeaseWait && !c.known(ctx, d.Config, rest) { // after a recovery it must stop renewing its lease with lost members
			return movePauseMin
		}
		c.cfg.Engine.MoveClaim(s.id)
		s.number, s.hurry = d.Config.Number, false
	}
	if d.Config.Old == nil {
		return 0
	}
	if m.waitsForLost(ctx, s, d.Config) {
		m.takeBack(ctx, d)
		s.hurry = true
	}
	if left := steerEvery - time.Since(s.since); left > 0 {
		return max(movePauseMin, left)
	}
	return steerEvery
}

// endSteering forgets s, unless there is a new configuration already.
func (m *mover) endSteering(s *steered) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(s.moved) > 0 {
		return false
	}
	delete(m.steered, s.id)
	return true
}

// waitsForLost reports whether appends have waited for a while because new members are lost: those are not connected, or do
// not answer.
func (m *mover) waitsForLost(ctx context.Context, s *steered, config replication.Configuration) bool {
	e := m.catalog.cfg.Engine
	commit, waiting := e.Waiting(s.id)
	if !waiting || commit != s.commit {
		s.commit, s.since = commit, time.Now()
	}
	switch {
	case time.Since(s.since) < steerEvery:
		return false
	case newLost(config, m.catalog.cfg.Alive):
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, steerAsks)
	defer cancel()
	return newLost(config, answers(e.Reports(ctx, s.id, config)))
}
