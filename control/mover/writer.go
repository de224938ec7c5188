package mover

import (
	"context"
	"time"

	"github.com/walle-log/walle/replication"
)

// During a move, an append or a renewal needs a majority of the new members too. So the writer's node has two duties that cannot
// wait for the next visit: it moves the writer to each new configuration, and reverts the move if new members are lost.

const (
	// stallTimeout is how long the writer may wait for new members, and also the interval between checks for a stall.
	// It leaves time to restore a broken connection. With a shorter timeout, one broken connection could cause a
	// revert, and waste hours of copying.
	stallTimeout = 250 * time.Millisecond
	// answerTimeout is how long the new members then have to answer.
	answerTimeout = 500 * time.Millisecond
	// stalledGrace is how long a stalled writer waits for the other members to learn of a configuration that a majority
	// knows.
	stalledGrace = 50 * time.Millisecond
)

// writer tracks a claim that this node holds on a stream whose members are changing. The goroutine of watchWriter owns
// it.
type writer struct {
	id      replication.StreamID
	changed chan struct{}            // capacity 1: signals a new configuration
	number  replication.ConfigNumber // the configuration to which the writer has moved
	commit  replication.EntryID      // the stream's commit at the time in since
	since   time.Time                // when appends were last seen to make progress
	stalled bool                     // appends are waiting for the next configuration
}

// moveWriter makes this node's writer of a stream, if there is one, follow the configurations until the move has ended.
func (m *Mover) moveWriter(ctx context.Context, id replication.StreamID) {
	if !m.cfg.Engine.HasClaim(id) {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	w := m.writers[id]
	if w == nil {
		w = &writer{id: id, changed: make(chan struct{}, 1)}
		m.writers[id] = w
		m.running.Go(func() { m.watchWriter(ctx, w) })
	}
	select {
	case w.changed <- struct{}{}:
	default:
	}
}

func (m *Mover) watchWriter(ctx context.Context, w *writer) {
	for {
		links := m.cfg.Links()
		pause := m.checkWriter(ctx, w)
		if pause == 0 && m.forgetWriter(w) {
			return
		}
		select {
		case <-w.changed:
		case <-links:
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
	}
}

// checkWriter does what can be done now, and returns the time until the next check; 0 if nothing is left to do.
func (m *Mover) checkWriter(ctx context.Context, w *writer) time.Duration {
	d, ok := m.cfg.Catalog.Snapshot().Describe(w.id)
	if !ok || !m.cfg.Engine.HasClaim(w.id) {
		return 0
	}
	if w.number < d.Config.Number {
		grace := turn
		if w.stalled {
			grace = stalledGrace
		}
		// After a recovery the writer moves at once: it must stop renewing its lease with the lost members.
		if !d.LeaseWait && !m.majorityKnows(ctx, d.Config, grace) {
			return pauseMin
		}
		m.cfg.Engine.MoveClaim(w.id)
		w.number, w.stalled = d.Config.Number, false
	}
	if d.Config.Old == nil {
		return 0
	}
	if m.waitsForLost(ctx, w, d.Config) {
		m.revert(ctx, d)
		w.stalled = true
	}
	if left := stallTimeout - time.Since(w.since); left > 0 {
		return max(pauseMin, left)
	}
	return stallTimeout
}

// forgetWriter removes w and returns true, unless there is a new configuration already.
func (m *Mover) forgetWriter(w *writer) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(w.changed) > 0 {
		return false
	}
	delete(m.writers, w.id)
	return true
}

// waitsForLost reports whether the writer has stalled because new members are not connected, or do not answer.
func (m *Mover) waitsForLost(ctx context.Context, w *writer, config replication.Configuration) bool {
	commit, waiting := m.cfg.Engine.Waiting(w.id)
	if !waiting || commit != w.commit {
		w.commit, w.since = commit, time.Now()
	}
	switch {
	case time.Since(w.since) < stallTimeout:
		return false
	case newMembersLost(config, m.cfg.Alive):
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, m.cfg.Engine.Patience.For(answerTimeout))
	defer cancel()
	return newMembersLost(config, reports(m.cfg.Engine.Reports(ctx, w.id, config)).answered)
}

// majorityKnows reports whether a majority of the old and of the new members know a configuration. A replica accepts
// nothing from a writer whose configuration it does not know, so a writer that moved to the configuration earlier would
// stall. Once a majority has answered, majorityKnows waits up to grace for the other members, so that they do not miss
// appends.
func (m *Mover) majorityKnows(ctx context.Context, config replication.Configuration, grace time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, m.turn())
	defer cancel()
	c := m.cfg.Catalog
	version, nodes := c.Snapshot().Version(), config.Nodes()
	type answer struct {
		node  replication.NodeID
		knows bool
	}
	answers := make(chan answer, len(nodes))
	for _, n := range nodes {
		go func() { answers <- answer{n, n == m.cfg.Self || c.AwaitVersionOn(ctx, n, version) == nil} }()
	}
	know, enough := make(map[replication.NodeID]bool, len(nodes)), false
	for range nodes {
		a := <-answers
		know[a.node] = a.knows
		if !enough && config.Majority(func(n replication.NodeID) bool { return know[n] }) {
			enough = true
			time.AfterFunc(grace, cancel)
		}
	}
	return enough
}
