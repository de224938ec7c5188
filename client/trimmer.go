package client

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"
)

const (
	defaultSnapshotBytes = 64 << 20
	maxCheckpointPause   = 30 * time.Second
	// shortOfSpaceFor is how long a leader keeps only one snapshot after it has met a full disk.
	shortOfSpaceFor = time.Hour
	// handOverGap is how long no snapshot begins after one has held up a hand-over. The next offer comes before that.
	handOverGap = 4 * lookEvery
)

// trimmer keeps the log of a reign short: it decides when a snapshot or a checkpoint is due, and how far to trim.
//
// It usually trims only up to the previous one. So a follower that lags a little, or is restoring that snapshot, does not
// have to start again.
type trimmer struct {
	*reign
	dueAt    atomic.Int64  // the value of machine.logged from which a snapshot may be due; zero if none is awaited
	due      chan struct{} // that value may be reached
	full     chan struct{} // an append was refused for lack of space
	trimming chan struct{} // a lock; it guards released
	released Position

	// Times by now().
	shortUntil atomic.Int64 // of space
	gapUntil   atomic.Int64
}

func newTrimmer(g *reign) *trimmer {
	return &trimmer{reign: g, due: make(chan struct{}, 1), full: make(chan struct{}, 1), trimming: make(chan struct{}, 1)}
}

// noteAppend takes the outcome of an append, after the machine has got it.
func (t *trimmer) noteAppend(err error) {
	if err != nil && hasCode(err, codeDiskFull) {
		t.shortUntil.Store(int64(now() + shortOfSpaceFor))
		signal(t.full)
	}
	if at := t.dueAt.Load(); at > 0 && t.replica.machine.logged.Load() >= at {
		signal(t.due)
	}
}

// allowsHandOver reports whether no work would be lost if the reign ended now. If some would, the next snapshot leaves
// a gap for the hand-over.
func (t *trimmer) allowsHandOver() bool {
	idle := len(t.snapshotting) == 0 && len(t.trimming) == 0
	if !idle {
		t.gapUntil.Store(int64(now() + handOverGap))
	}
	return idle
}

func (t *trimmer) warn(ctx context.Context, err error) {
	if r := t.replica; err != nil && ctx.Err() == nil {
		r.client.log().Warn("walle: the log is not being trimmed", "stream", string(r.stream), "error", err)
	}
}

// snapshotWhenDue runs until ctx ends.
func (t *trimmer) snapshotWhenDue(ctx context.Context) {
	r, m := t.replica, t.replica.machine
	if !m.state.saves() || r.opts.SnapshotBytes < 0 {
		return
	}
	t.warn(ctx, r.recallSnapshot(ctx))
	var failed setback
	for sleep(ctx, failed.pause) && t.awaitDue(ctx, failed) {
		sleep(ctx, time.Duration(t.gapUntil.Load())-now())
		previous, taken, err := t.snapshotInTurn(ctx)
		switch {
		case err != nil:
			failed = t.nextSetback(failed, err)
		case now() < time.Duration(t.shortUntil.Load()):
			failed, err = setback{}, t.trimToLast(ctx, taken)
		default:
			failed, err = setback{}, t.trimTo(ctx, previous)
		}
		t.warn(ctx, err)
	}
}

// setback delays the next attempt after a failure. A checkpoint waits for a time. A snapshot waits for commands, because
// the parts of each attempt stay in the log.
type setback struct {
	pause  time.Duration
	logged int64 // the bytes of commands that have to follow the mark since
	since  mark
}

func (t *trimmer) nextSetback(last setback, err error) setback {
	m := t.replica.machine
	if m.state.Checkpoint != nil {
		return setback{pause: min(max(2*last.pause, time.Second), maxCheckpointPause)}
	}
	since := m.lastSeen()
	if hasCode(err, codeDiskFull) && since != last.since {
		// The next command that succeeds shows that trimWhenFull has made room. Commands must not use that up.
		return setback{logged: m.logged.Load() + 1, since: since}
	}
	return setback{logged: m.logged.Load() + t.interval(), since: since}
}

// interval is the amount of commands between two snapshots.
func (t *trimmer) interval() int64 {
	r := t.replica
	interval := cmp.Or(r.opts.SnapshotBytes, defaultSnapshotBytes)
	if r.machine.state.Checkpoint != nil {
		return interval
	}
	return max(interval, r.machine.lastSeen().Size)
}

// awaitDue returns false if ctx ends before a snapshot is due.
func (t *trimmer) awaitDue(ctx context.Context, failed setback) bool {
	m := t.replica.machine
	defer t.dueAt.Store(0)
	for ctx.Err() == nil {
		needed := t.interval()
		t.dueAt.Store(needed)
		if m.lastSeen() == failed.since { // or else Replica.Snapshot has succeeded meanwhile
			needed = max(needed, failed.logged)
		}
		if m.logged.Load() >= needed {
			return true
		}
		select {
		case <-t.due:
		case <-ctx.Done():
		}
	}
	return false
}

// trimWhenFull gives up all but the last whole snapshot when a disk is full. Only a new snapshot would let the leader
// trim otherwise, and there is no space for one.
func (t *trimmer) trimWhenFull(ctx context.Context) {
	for pause := time.Duration(0); sleep(ctx, pause); pause = time.Second {
		select {
		case <-t.full:
		case <-ctx.Done():
			return
		}
		t.warn(ctx, t.replica.recallSnapshot(ctx))
		if last := t.replica.machine.lastSeen(); last.Entry > t.replica.first.Load() {
			t.warn(ctx, t.trimTo(ctx, last))
		}
	}
}

// trimToLast trims up to a snapshot that has just been taken, once healthy followers have read its commands.
func (t *trimmer) trimToLast(ctx context.Context, last mark) error {
	sleep(ctx, t.replica.followerDelay-t.replica.machine.sinceLastCommand())
	return t.trimTo(ctx, last)
}

// trimTo trims up to a mark, or to an earlier one for Options.KeepLog, and tells the program.
func (t *trimmer) trimTo(ctx context.Context, oldest mark) error {
	if err := t.acquire(ctx, t.trimming); err != nil {
		return err
	}
	defer func() { <-t.trimming }()
	r := t.replica
	if r.opts.KeepLog > 0 {
		aged, err := r.lastMark(ctx, r.opts.KeepLog)
		if err != nil {
			return err
		}
		if aged.Entry < oldest.Entry {
			oldest = aged
		}
	}
	if err := t.trim(ctx, oldest); err != nil {
		return err
	}
	return t.release(ctx, oldest)
}

// release tells the program which checkpoints the log no longer needs.
//
// The call may take effect under a later leader, so it only names a command, which no later checkpoint can precede. An
// anchor is the position of the instances that have restored its snapshot, while the others are still at the command before.
func (t *trimmer) release(ctx context.Context, oldest mark) error {
	m := t.replica.machine
	before := oldest.statePosition(m.fingerprint)
	if m.state.Release == nil || before.Entry <= t.released.Entry {
		return nil
	}
	ctx, cancel := either(ctx, t.claim.Context())
	defer cancel()
	switch e, err := t.replica.client.Get(ctx, string(m.stream), before); {
	case errors.Is(err, ErrTrimmed), err == nil && bytes.Equal(e.Data, anchor()):
		return nil
	case err != nil:
		return err
	}
	if err := m.state.Release(ctx, before); err != nil {
		return fmt.Errorf("release the checkpoints before entry %d: %w", before.Entry, err)
	}
	t.released = before
	return nil
}

// recallSnapshot looks up the last snapshot for a state that has survived a restart, or was fetched. That state has not
// seen it, nor counted the commands since: if it is restarted often, it would never take the next one.
func (r *Replica) recallSnapshot(ctx context.Context) error {
	m := r.machine
	m.mu.Lock()
	unseen := m.resumed && m.snapshot == mark{}
	m.mu.Unlock()
	if !unseen {
		return nil
	}
	last, err := r.lastMark(ctx, 0)
	if err != nil {
		return err
	}
	sql := fmt.Sprintf("SELECT sum(length(data) + %d)::bigint FROM %s WHERE entry_id > %d AND %s < '\\x%x'::bytea",
		entryOverhead, r.stream.sql(), last.Entry, kindOfEntry, kindSnapshot)
	row, err := r.search(ctx, sql)
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.snapshot == (mark{}) {
		m.snapshot, m.resumed = last, false
		m.logged.Store(bigint(row[0]))
	}
	return nil
}
