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
	// shortOfSpaceFor is how long a leader keeps only one snapshot after it has met a full disk.
	shortOfSpaceFor = time.Hour
	// inheritAfter is how long a new leader listens to the other instances before it finishes its predecessor's trim.
	inheritAfter = 5 * time.Second
	// retryTrimAfter is the pause after a trim has failed.
	retryTrimAfter = 30 * time.Second
	// retryHeldAfter is the pause after a trim has stopped at entries that a consumer holds, which means that it
	// protects them from trims.
	retryHeldAfter = 5 * time.Second
	// defaultCatchUp is the default of Options.CatchUpBytes, in units of Options.SnapshotBytes.
	defaultCatchUp = 16
)

// trimmer decides how far a leader trims its log. It always trims up to a snapshot or a checkpoint. Each of those is
// described by its mark, the log entry that completes it.
//
// Its goal is usually the second newest snapshot or checkpoint. That way a follower that lags a little does not
// have to reload its state, and a damaged checkpoint has a substitute.
//
// Several goroutines set the goal, but only advance trims. advance stops short of the goal for Options.KeepLog,
// for the holds of consumers, and for entries that other instances still need (needs.go). It does nothing while
// some instance cannot fetch the last checkpoint. trimLater finishes such trims afterwards, even if no command
// follows.
type trimmer struct {
	*reign
	full       chan struct{} // an append was refused for lack of space
	unfinished chan struct{} // a trim has not reached the goal
	// The entry to which the last trim would have gone, had other instances not needed the log; or zero.
	withheld atomic.Int64
	held     atomic.Bool // a consumer's hold has stopped the last trim
	failure  lastError
	obstacle lastError // what has kept the last trim from its goal, while the log was full

	trimming chan struct{} // a lock; it guards the rest of this block
	goal     mark
	released Position

	shortUntil atomic.Int64 // until when the log counts as short of space, by now()
}

func newTrimmer(g *reign) *trimmer {
	return &trimmer{
		reign: g, full: make(chan struct{}, 1), unfinished: make(chan struct{}, 1), trimming: make(chan struct{}, 1),
	}
}

func (t *trimmer) noteFull() {
	t.shortUntil.Store(int64(now() + shortOfSpaceFor))
	signal(t.full)
}

func (t *trimmer) isShortOfSpace() bool { return now() < time.Duration(t.shortUntil.Load()) }

func (t *trimmer) warn(ctx context.Context, err error) {
	if r := t.replica; err != nil && ctx.Err() == nil {
		r.client.log().Warn("walle: the log is not being trimmed", "stream", string(r.stream), "error", err)
	}
}

// trimAfter trims the log after a scheduled snapshot. The parameter taken is the mark of that snapshot.
func (t *trimmer) trimAfter(ctx context.Context, taken mark) error {
	if !t.isShortOfSpace() {
		return t.trimTo(ctx, t.replica.machine.lastButOne(), heedNeeds)
	}
	t.awaitFollowers(ctx)
	return t.trimTo(ctx, taken, heedNeeds)
}

// awaitFollowers gives healthy followers the time to read the last command.
func (t *trimmer) awaitFollowers(ctx context.Context) {
	sleep(ctx, t.replica.followerDelay-t.replica.machine.sinceLastCommand())
}

// trimWhenFull gives up all but the last whole snapshot when the log is full.
func (t *trimmer) trimWhenFull(ctx context.Context) {
	r, m := t.replica, t.replica.machine
	for pause := time.Duration(0); sleep(ctx, pause); pause = time.Second {
		select {
		case <-t.full:
		case <-ctx.Done():
			return
		}
		t.warn(ctx, r.recallSnapshot(ctx))
		if last := m.lastSeen(); last.Entry > r.first.Load() {
			t.warn(ctx, t.trimTo(ctx, last, ignoreNeeds))
		}
	}
}

// trimLater finishes the incomplete trims of this leader and of the previous leader, until ctx ends.
func (t *trimmer) trimLater(ctx context.Context) {
	if !t.replica.machine.state.saves() {
		return
	}
	inherit := time.After(inheritAfter)
	for {
		select {
		case <-inherit:
			t.warn(ctx, t.inherit(ctx))
		case <-t.unfinished:
			t.awaitChance(ctx)
			t.warn(ctx, t.trimTo(ctx, mark{}, heedNeeds))
		case <-ctx.Done():
			return
		}
	}
}

// inherit takes over the trim goal of the previous leader. A stream that was restored from a backup inherits no
// goal until it has a checkpoint of its own. The original stream's checkpoints may have been released or lost, and
// that may be the very reason why its commands were restored.
func (t *trimmer) inherit(ctx context.Context) error {
	r, m := t.replica, t.replica.machine
	err := r.recallSnapshot(ctx)
	restored := m.markedAt.Load() < epoch+t.claim.identity.createdAt
	if err != nil || restored || t.schedule.takenAt.Load() != 0 {
		return err
	}
	goal, last := m.lastButOne(), m.lastSeen()
	if goal.Entry == 0 && last.Entry > r.first.Load() {
		goal, err = r.lastMark(ctx, upTo(last.Entry))
	}
	if err != nil || goal.Entry <= r.first.Load() {
		return err
	}
	return t.trimTo(ctx, goal, heedNeeds)
}

// awaitChance waits until another trim may get further than the last. It makes no request.
func (t *trimmer) awaitChance(ctx context.Context) {
	switch {
	case t.failure.get() != nil:
		sleep(ctx, retryTrimAfter)
	case t.held.Load():
		sleep(ctx, retryHeldAfter)
	case t.withheld.Load() != 0:
		for sleep(ctx, time.Second) && len(t.needsBefore(t.withheld.Load())) > 0 {
		}
	default:
		sleep(ctx, min(max(t.replica.opts.KeepLog/8, time.Second), 10*time.Minute))
	}
}

// needsRule says whether a trim leaves the commands that other instances need.
type needsRule bool

const heedNeeds, ignoreNeeds needsRule = true, false

// trimTo moves the goal forward to a mark, trims as far towards the goal as it may, and tells the program.
func (t *trimmer) trimTo(ctx context.Context, goal mark, rule needsRule) error {
	if err := t.acquire(ctx, t.trimming); err != nil {
		return err
	}
	defer func() { <-t.trimming }()
	if goal.Entry > t.goal.Entry {
		t.goal = goal
	}
	err := t.advance(ctx, rule)
	if ctx.Err() == nil {
		t.failure.set(err)
	}
	if err != nil || t.replica.first.Load() < t.goal.Entry {
		signal(t.unfinished)
	}
	return err
}

// advance performs one trim. The caller must hold t.trimming.
func (t *trimmer) advance(ctx context.Context, rule needsRule) error {
	oldest, err := t.limitByAge(ctx, t.goal)
	if err != nil {
		return err
	}
	t.withheld.Store(0)
	t.held.Store(false)
	switch r := t.replica; {
	case oldest.Entry > r.first.Load() && r.machine.isLastInDoubt():
		if t.shortage.lasts() {
			t.schedule.urge()
		}
		t.noteObstacle(ctx, errInDoubt)
		return nil
	case oldest.Entry < t.goal.Entry:
		t.noteObstacle(ctx, errKeepLog)
	case t.obstacle.get() != errHeld: // only the trim can tell whether a hold has gone
		t.noteObstacle(ctx, nil)
	}
	if rule == heedNeeds {
		if oldest, err = t.limitByNeeds(ctx, oldest); err != nil {
			return err
		}
	}
	if oldest.Entry > t.replica.first.Load() {
		first, err := t.claim.trimUnheld(ctx, oldest.Entry)
		if err != nil {
			return err
		}
		raise(&t.replica.first, first)
		t.replica.trimmed.notify()
		if first < oldest.Entry { // the checkpoints stay until a later trim gets there
			t.held.Store(true)
			t.noteObstacle(ctx, errHeld)
			return nil
		}
	}
	if t.obstacle.get() == errHeld {
		t.noteObstacle(ctx, nil)
	}
	return t.release(ctx, oldest)
}

var (
	errKeepLog = errors.New("the log is full, and Options.KeepLog keeps its commands: lower that, or add space")
	errHeld    = errors.New("the log is full, and a consumer holds its commands: start its reader, or end its hold")
	errInDoubt = errors.New("the log is full, and waits for a new checkpoint, since an instance has failed to fetch the last one")
)

// noteObstacle tells the operator why a full log is not being trimmed.
func (t *trimmer) noteObstacle(ctx context.Context, why error) {
	if !t.shortage.lasts() {
		why = nil
	}
	if why != t.obstacle.get() {
		t.obstacle.set(why)
		t.warn(ctx, why)
	}
}

// problem is the reason why the log is not being trimmed, or nil.
func (t *trimmer) problem() error {
	if t.shortage.lasts() {
		return cmp.Or(t.failure.get(), t.obstacle.get())
	}
	return t.failure.get()
}

// limitByAge returns goal, or the earlier mark that Options.KeepLog demands.
func (t *trimmer) limitByAge(ctx context.Context, goal mark) (mark, error) {
	r := t.replica
	if r.opts.KeepLog <= 0 || goal.Entry <= r.first.Load() {
		return goal, nil
	}
	old := olderThan(r.opts.KeepLog)
	if t.isShortOfSpace() { // after an outage, the commands may be much older than their mark
		row, err := r.search(ctx, fmt.Sprintf("SELECT 1 FROM %s WHERE entry_id = %d AND %s", r.stream.sql(), goal.Entry, old))
		if err != nil || row != nil {
			return goal, err
		}
	}
	aged, err := r.lastMark(ctx, old)
	if aged.Entry < goal.Entry {
		return aged, err
	}
	return goal, err
}

// limitByNeeds returns goal, or an earlier mark for the instance that is furthest behind within Options.CatchUpBytes.
func (t *trimmer) limitByNeeds(ctx context.Context, goal mark) (mark, error) {
	r := t.replica
	for _, need := range t.needsBefore(goal.Entry) {
		behind, err := r.commandsAfter(ctx, need)
		if err != nil {
			return mark{}, err
		}
		if behind <= cmp.Or(r.opts.CatchUpBytes, defaultCatchUp*r.opts.snapshotBytes()) {
			t.withheld.Store(goal.Entry)
			return r.lastMark(ctx, upTo(need))
		}
	}
	return goal, nil
}

// needsBefore returns the positions of the other instances that would lose entries they need by a trim up to
// entry, in ascending order. It returns none for a log with snapshots, because keeping its commands would also
// keep the copies of the state among them.
func (t *trimmer) needsBefore(entry int64) []int64 {
	r := t.replica
	if r.machine.state.Checkpoint == nil || r.opts.CatchUpBytes < 0 {
		return nil
	}
	return r.peers.needsWithin(r.stream, r.first.Load()-1, entry)
}

// release calls State.Release to tell the program which checkpoints the log no longer needs.
//
// The call may take effect only under a later leader, so its position must be one that no later checkpoint can precede.
// The position of a command is safe. The position of an anchor, an entry that changes no state, is not safe. The
// instances that have restored the anchor's snapshot are at the anchor, while the others are still at the command
// before it, and could take a checkpoint there. So release does nothing for an anchor.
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
