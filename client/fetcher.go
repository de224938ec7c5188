package client

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"
)

// fetcher chooses the checkpoint that a replica loads, and calls State.Fetch. The goroutine that applies entries
// owns it.
//
// A failure does not tell whether the checkpoint is damaged or its store is down, so the fetcher never gives up on
// a checkpoint. In each round it tries the newest checkpoint twice, and then each earlier one whose following
// entries are still in the log.
type fetcher struct {
	replica *Replica
	loading atomic.Int64 // the entry of the checkpoint that is being fetched, or zero; any goroutine may read it

	newest   mark
	failures int // in this round

	last    mark          // the checkpoint of the last attempt
	endedAt time.Duration // by now()
}

const (
	attemptsAtNewest = 2
	// inARowWithin is the longest pause between two fetches that still suggests that the instance cannot catch up.
	inARowWithin = 10 * time.Minute
)

// errNotFetched is a failure that another call of State.Fetch may cure.
var errNotFetched = errors.New("cannot fetch the checkpoint")

// fetchFailure says that this instance cannot fetch a checkpoint.
type fetchFailure struct {
	mark     mark
	err      error
	repeated bool // it has failed more than once, so the leader should take another checkpoint
}

// choose returns the snapshot or checkpoint to load next.
func (f *fetcher) choose(ctx context.Context, helps func(mark) bool) (mark, error) {
	r := f.replica
	newest, err := r.lastMark(ctx)
	if err != nil {
		return mark{}, err
	}
	if newest != f.newest {
		f.newest, f.failures = newest, 0
	}
	if f.failures < attemptsAtNewest {
		return newest, nil
	}
	earlier, err := r.lastMark(ctx, upTo(f.last.foundAt-1))
	if err != nil {
		return mark{}, err
	}
	e, err := r.extent(ctx)
	if err != nil {
		return mark{}, err
	}
	loadable := earlier.isCheckpoint() || (earlier != mark{} && r.machine.state.Restore != nil)
	if loadable && earlier.covers(e.first) && helps(earlier) {
		return earlier, nil
	}
	f.failures = 0
	return newest, nil
}

// fetch loads the checkpoint that choose has returned, and lets the leader know.
func (f *fetcher) fetch(ctx context.Context, from mark) error {
	r := f.replica
	f.loading.Store(from.Entry)
	defer f.loading.Store(0)
	r.peers.announceSoon()
	f.warnIfOvertaken(ctx, from)
	err := f.replaceState(ctx, from)
	f.last, f.endedAt = from, now()
	switch {
	case err == nil:
		f.failures = 0
		if from == f.newest {
			r.machine.unfetched.Store(nil)
		}
	case errors.Is(err, errNotFetched) && ctx.Err() == nil:
		f.failures++
		if before := r.machine.unfetched.Load(); from == f.newest {
			r.machine.unfetched.Store(&fetchFailure{mark: from, err: err, repeated: before != nil && before.mark == from})
		}
	}
	return err
}

// warnIfOvertaken logs a warning if the instance has to fetch again because the log was trimmed past its last
// checkpoint.
func (f *fetcher) warnIfOvertaken(ctx context.Context, next mark) {
	r := f.replica
	if f.last.Entry == 0 || next.Entry <= f.last.Entry || now()-f.endedAt > inARowWithin {
		return
	}
	if e, err := r.extent(ctx); err != nil || f.last.covers(e.first) { // if the error matters, the fetch reports it
		return
	}
	remedy := "set Options.KeepLog on the leader to more than the time that a Fetch and the replay after it take"
	if r.peers != nil && !r.opts.ReadOnly {
		remedy = "raise Options.CatchUpBytes on the leader and give the log that much space, or " + remedy
	}
	r.client.log().Warn("walle: fetching again, because the log was trimmed before this instance had caught up",
		"stream", string(r.stream), "remedy", remedy)
}

// replaceState replaces the state with a checkpoint. After an error nothing is known about the state, and the
// machine's position stays before the trimmed entries, so the replica serves nothing until a later call has succeeded.
func (f *fetcher) replaceState(ctx context.Context, from mark) error {
	m := f.replica.machine
	m.mu.Lock()
	defer m.mu.Unlock()
	at := from.statePosition(m.fingerprint)
	if m.known != at { // if they are equal, only entries without a command were trimmed
		m.withdrawLocked()
		m.known = Position{}
		var err error
		if at, err = f.call(ctx, at, from.Reference); err != nil {
			return err
		}
	}
	if err := m.syncLocked(); err != nil {
		return err
	}
	m.replacedLocked(at)
	if from.Entry > at.Entry {
		m.at = Position{m.fingerprint, from.Entry, from.Term}
	}
	m.applied, m.previous, m.resumed = m.at, mark{}, true
	m.snapshot.Store(nil)
	m.publishLocked()
	return nil
}

func (f *fetcher) call(ctx context.Context, asked Position, reference string) (Position, error) {
	r := f.replica
	op := fmt.Sprintf("fetch the checkpoint of entry %d of stream %q", asked.Entry, string(r.stream))
	if r.machine.state.Fetch == nil {
		return Position{}, stateError{op, fmt.Errorf("%w, and State.Fetch is nil", ErrTrimmed)}
	}
	at, err := r.machine.state.Fetch(ctx, asked, []byte(reference))
	if err == nil {
		err = r.checkReached(ctx, asked, at)
		if errors.Is(err, ErrDiverged) {
			return Position{}, stateError{op, err}
		}
	}
	if err != nil {
		return Position{}, fmt.Errorf("%w of entry %d: %v", errNotFetched, asked.Entry, err)
	}
	if at != asked { // a later state may lie beyond names that were enabled during the Fetch
		err = r.recallNames(ctx)
	}
	return at, err
}
