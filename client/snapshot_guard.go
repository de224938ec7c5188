package client

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// A TRIM by an operator, or retention, can delete the only snapshot. The running instances still have the state,
// but none could start again. So the leader checks the log whenever its first entry changes, and replaces a
// snapshot that is gone.

// guardSnapshot runs until ctx ends. After a failure it tries again at growing intervals, because each attempt leaves
// parts of a snapshot in the log. Space is probably short then, since a full disk is the usual reason for a TRIM.
func (g *reign) guardSnapshot(ctx context.Context) {
	r := g.replica
	pause := time.Second
	for r.trimmed.await(ctx, func() bool { return r.first.Load() != g.guarded.Load() }) == nil {
		first := r.first.Load()
		err := g.ensureSnapshot(ctx, first)
		if err != nil && ctx.Err() == nil {
			r.client.log().Error("walle: a new instance could not start from this stream; keep the running ones alive",
				"stream", string(r.stream), "first_entry_id", first, "error", err)
		}
		if err == nil || err == errNoSnapshots {
			pause = time.Second
			g.guarded.Store(first)
			r.trimmed.notify()
			continue
		}
		if !sleep(ctx, pause) {
			return
		}
		pause = min(2*pause, time.Minute)
	}
}

// replacementTime is how long instances wait for the leader to replace a snapshot.
const replacementTime = 15 * time.Second

// leaveSnapshot is called by a leader that is about to stop. It checks once more that no trim has deleted the only
// snapshot, because this instance may be the last one that has the state.
func (r *Replica) leaveSnapshot(ctx context.Context) error {
	g, err := r.leading()
	if err != nil {
		return nil
	}
	brief, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	_, _ = r.extent(brief) // if this fails, the last known extent is used
	ctx, cancel = context.WithTimeout(ctx, replacementTime)
	defer cancel()
	if r.trimmed.await(ctx, func() bool { return r.first.Load() <= max(g.guarded.Load(), 1) }) != nil {
		return fmt.Errorf("%w: stream %q may have no snapshot that covers them", ErrTrimmed, string(r.stream))
	}
	return nil
}

var errNoSnapshots = errors.New("State.Snapshot is nil, and so is State.Checkpoint")

// ensureSnapshot makes sure that a new, empty instance can start from the stream, whose first entry is first.
func (g *reign) ensureSnapshot(ctx context.Context, first int64) error {
	r, m := g.replica, g.replica.machine
	if first <= 1 { // an import may have been interrupted before its trim
		return g.trim(ctx, mark{Entry: m.imported.Load()})
	}
	if m.lastSeen().covers(first) {
		return nil
	}
	// A State that has kept its data across a restart may not have read the last snapshot, so search the log for one.
	if stored, err := r.lastMark(ctx); err != nil || stored.covers(first) {
		return err
	}
	if !m.state.saves() {
		return errNoSnapshots
	}
	r.client.log().Warn("walle: entries were trimmed that no snapshot covers; taking a new one",
		"stream", string(r.stream), "first_entry_id", first)
	_, err := g.snapshot(ctx, nil, first) // it is too urgent to wait for other replicas
	return err
}
