package client

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"
)

const (
	defaultSnapshotBytes = 64 << 20
	// The pause after a checkpoint has failed doubles up to one of these.
	maxCheckpointPause = 30 * time.Second
	maxPauseWhenFull   = 5 * time.Second
	// minGain is how much more a checkpoint must free than its reference takes, to be worth it on a full disk.
	minGain = 4 << 10
	// handOverGap is how long no snapshot begins after one has held up a hand-over. The next offer comes before that.
	handOverGap = 4 * lookEvery
)

// schedule decides when a leader takes a snapshot or a checkpoint. That is after Options.SnapshotBytes of commands. A
// checkpoint, which takes next to no space in the log, comes earlier if
//
//   - the log is full,
//   - the last two checkpoints lie so far apart that the log is still long, or
//   - an instance cannot fetch the last one.
type schedule struct {
	*reign
	dueAt    atomic.Int64  // the bytes in machine.logged from which a snapshot may be due; zero if none is awaited
	due      chan struct{} // one may be due
	urgent   atomic.Bool   // the log is full, and a checkpoint would free some of it
	hasTaken atomic.Bool   // one of this reign has succeeded
	gapUntil atomic.Int64  // by now()
	failure  lastError

	// The fault may lie with the instance that cannot fetch, so replacements become rare. run owns these.
	replaceFrom, replacePause time.Duration
}

func newSchedule(g *reign) *schedule { return &schedule{reign: g, due: make(chan struct{}, 1)} }

func (s *schedule) noteCommands() {
	if at := s.dueAt.Load(); at > 0 && s.replica.machine.logged.bytes() >= at {
		signal(s.due)
	}
}

func (s *schedule) noteFull() {
	if s.replica.machine.logged.bytes() > minGain {
		s.urgent.Store(true)
		signal(s.due)
	}
}

// noteOutcome takes the outcome of any snapshot or checkpoint, even one that was not due.
func (s *schedule) noteOutcome(err error) {
	s.failure.set(err)
	if err == nil {
		s.urgent.Store(false)
		s.hasTaken.Store(true)
	}
}

// allowsHandOver reports whether no work would be lost if the reign ended now. If some would, the next snapshot leaves
// a gap for the hand-over.
func (s *schedule) allowsHandOver() bool {
	idle := len(s.snapshotting) == 0 && len(s.trimmer.trimming) == 0
	if !idle {
		s.gapUntil.Store(int64(now() + handOverGap))
	}
	return idle
}

// run takes the snapshots until ctx ends.
func (s *schedule) run(ctx context.Context) {
	r, m := s.replica, s.replica.machine
	if !m.state.saves() || r.opts.SnapshotBytes < 0 {
		return
	}
	s.trimmer.warn(ctx, r.recallSnapshot(ctx))
	var failed setback
	for sleep(ctx, failed.pause) && s.awaitDue(ctx, failed) {
		sleep(ctx, time.Duration(s.gapUntil.Load())-now())
		replaces := s.shouldReplace()
		taken, err := s.snapshotInTurn(ctx)
		if err != nil {
			failed = s.nextSetback(failed, err)
			s.trimmer.warn(ctx, err)
			continue
		}
		failed = setback{}
		if replaces { // no trim follows: the checkpoint before the replaced one may be the only whole one
			s.replacePause = min(max(2*s.replacePause, time.Minute), time.Hour)
			s.replaceFrom = now() + s.replacePause
			continue
		}
		s.trimmer.warn(ctx, s.trimmer.trimAfter(ctx, taken))
	}
}

// setback delays the next attempt after a failure. A checkpoint waits for a time. A snapshot waits for commands, because
// the parts of each attempt stay in the log.
type setback struct {
	pause  time.Duration
	logged int64 // the bytes of commands that have to follow the mark since
	since  mark
}

func (s *schedule) nextSetback(last setback, err error) setback {
	m := s.replica.machine
	if m.state.Checkpoint != nil {
		longest := maxCheckpointPause
		if s.urgent.Load() {
			longest = maxPauseWhenFull
		}
		return setback{pause: min(max(2*last.pause, time.Second), longest)}
	}
	since := m.lastSeen()
	if hasCode(err, codeDiskFull) && since != last.since {
		// The next command that succeeds shows that trimWhenFull has made room. Commands must not use that up.
		return setback{logged: m.logged.bytes() + 1, since: since}
	}
	return setback{logged: m.logged.bytes() + s.interval(), since: since}
}

// snapshotBytes is the usual amount of commands between two snapshots.
func (o Options) snapshotBytes() int64 {
	const endless = 1 << 56 // multiples of it do not overflow
	return min(cmp.Or(max(o.SnapshotBytes, 0), defaultSnapshotBytes), endless)
}

// interval is the amount of commands between the last snapshot and the next.
func (s *schedule) interval() int64 {
	m, usual := s.replica.machine, s.replica.opts.snapshotBytes()
	if m.state.Checkpoint == nil {
		return max(usual, m.lastSeen().Size)
	}
	interval := min(usual, max(3*usual-m.spanned.Load(), 1))
	if s.urgent.Load() {
		return min(interval, int64(len(m.lastSeen().Reference))+minGain)
	}
	return interval
}

// shouldReplace reports whether this instance or another asks for a checkpoint in place of the last one.
func (s *schedule) shouldReplace() bool {
	r, m := s.replica, s.replica.machine
	if m.state.Checkpoint == nil || now() < s.replaceFrom {
		return false
	}
	return m.unfetched.Load() != nil || r.peers.cannotFetch(r.stream, m.lastSeen())
}

// awaitDue returns false if ctx ends before a snapshot is due.
func (s *schedule) awaitDue(ctx context.Context, failed setback) bool {
	m := s.replica.machine
	defer s.dueAt.Store(0)
	for ctx.Err() == nil {
		needed := s.interval()
		s.dueAt.Store(needed)
		if m.lastSeen() == failed.since { // or else Replica.Snapshot has succeeded meanwhile
			needed = max(needed, failed.logged)
		}
		if m.logged.bytes() >= needed || s.shouldReplace() {
			return true
		}
		select {
		case <-s.due:
		case <-ctx.Done():
		}
	}
	return false
}
