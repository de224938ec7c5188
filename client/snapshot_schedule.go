package client

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"
)

const (
	defaultSnapshotBytes = 64 << 20
	// The pause after a failed checkpoint doubles with each failure, up to one of these limits.
	maxCheckpointPause = 30 * time.Second
	maxPauseWhenFull   = 5 * time.Second
	// handOverGap is how long the next snapshot is postponed after a snapshot has held up a hand-over. The
	// hand-over is offered again within that time.
	handOverGap = 4 * lookEvery
)

// schedule decides when a leader takes a snapshot or a checkpoint, during its reign, which is one period as the leader.
// Normally that happens after Options.SnapshotBytes of commands. A checkpoint, which takes next to no space in the log,
// comes earlier if
//
//   - the log is full,
//   - the last two checkpoints lie so far apart that the log is still long, or
//   - an instance cannot fetch the last one.
type schedule struct {
	*reign
	// A snapshot may be due once machine.logged has this many bytes; zero if nothing waits for that.
	dueAt   atomic.Int64
	due     chan struct{} // a snapshot may be due
	urgent  atomic.Bool   // the log is full, and waits for a checkpoint
	failure lastError

	// Times by now().
	dueSince atomic.Int64 // zero while no snapshot is due
	takenAt  atomic.Int64 // zero before the first snapshot of this reign
	gapUntil atomic.Int64

	// These back off the replacement of checkpoints, because the fault may lie with the instance that cannot fetch
	// them. Only run uses them.
	replaceFrom, replacePause time.Duration
}

func newSchedule(g *reign) *schedule { return &schedule{reign: g, due: make(chan struct{}, 1)} }

func (s *schedule) noteCommands() {
	if at := s.dueAt.Load(); at > 0 && s.replica.machine.logged.bytes() >= at {
		signal(s.due)
	}
}

// noteFull records that the log has been full for the given duration. The parameter commands is the number of bytes
// that a checkpoint would free.
func (s *schedule) noteFull(lasted time.Duration, commands int64) {
	if lasted >= worthAfter(commands-int64(len(s.replica.machine.lastSeen().Reference))) {
		s.urge()
	}
}

// noteFullNearby records that another stream of the service has run out of space. This log may be the one that
// takes the space, even though it has no new commands that could be refused.
//
// The log is trimmed only after a new checkpoint. And this leader learns whether its own log is full only when it
// appends that checkpoint's mark, the entry that completes it. So the commands before the last checkpoint also count as
// space that a new checkpoint would free, but only once in each shortage.
func (s *schedule) noteFullNearby(lasted time.Duration) {
	r, m := s.replica, s.replica.machine
	commands, last := m.logged.bytes(), m.lastSeen()
	takenAt := time.Duration(s.takenAt.Load())
	if last.Entry > r.first.Load() && (takenAt == 0 || takenAt < now()-lasted) {
		commands += max(m.spanned.Load(), minGain+int64(len(last.Reference))) // a restart forgets the span
	}
	s.noteFull(lasted, commands)
}

func (s *schedule) urge() {
	if s.replica.machine.state.Checkpoint != nil {
		s.urgent.Store(true)
		signal(s.due)
	}
}

// noteTaken must be called after every snapshot or checkpoint, even one that was not due.
func (s *schedule) noteTaken() {
	s.takenAt.Store(int64(now()))
	s.urgent.Store(false)
	s.dueSince.Store(0)
	s.failure.set(nil)
}

// allowsHandOver reports whether the reign could end now without losing a snapshot or trim in progress. If not, it
// postpones the next snapshot, to leave a gap for the hand-over.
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
		s.dueSince.CompareAndSwap(0, int64(now()))
		sleep(ctx, time.Duration(s.gapUntil.Load())-now())
		err := s.take(ctx)
		s.failure.set(err)
		s.trimmer.warn(ctx, err)
		failed = s.nextSetback(failed, err)
	}
}

// take takes one snapshot or checkpoint, and has the log trimmed.
func (s *schedule) take(ctx context.Context) error {
	if s.shouldReplace() {
		return s.replace(ctx)
	}
	taken, err := s.snapshotInTurn(ctx)
	if err == nil {
		s.trimmer.warn(ctx, s.trimmer.trimAfter(ctx, taken))
	}
	return err
}

// replace takes a checkpoint in place of one that some instance cannot fetch. It does not advance the trimmer's
// goal, because the new goal would be that doubtful checkpoint.
func (s *schedule) replace(ctx context.Context) error {
	if _, err := s.snapshotInTurn(withFromScratch(ctx)); err != nil {
		return err
	}
	s.replacePause = min(max(2*s.replacePause, time.Minute), time.Hour)
	s.replaceFrom = now() + s.replacePause
	return nil
}

// setback delays the next attempt after a failure. A checkpoint is retried after a pause. A snapshot is retried only
// after more commands, because the parts of each failed attempt stay in the log.
type setback struct {
	pause  time.Duration
	logged int64 // how many bytes of commands must follow the mark in the field since
	since  mark
}

func (s *schedule) nextSetback(last setback, err error) setback {
	m := s.replica.machine
	if err == nil {
		return setback{}
	}
	if m.state.Checkpoint != nil {
		longest := maxCheckpointPause
		if s.urgent.Load() && !hasCode(err, codeDiskFull) { // once checkpoints work again, the longest logs should go first
			longest = min(max(worthAfter(m.logged.bytes()), maxPauseWhenFull), longest)
		}
		return setback{pause: min(max(2*last.pause, time.Second), longest)}
	}
	since := m.lastSeen()
	if hasCode(err, codeDiskFull) && since != last.since {
		// Wait for only one more command: its success shows that trimWhenFull has made room. Waiting longer would
		// let commands use up that room.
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
	return min(usual, max(3*usual-m.spanned.Load(), 1))
}

func (s *schedule) shouldReplace() bool {
	m := s.replica.machine
	return m.state.Checkpoint != nil && m.isLastInDoubt() && (now() >= s.replaceFrom || s.urgent.Load())
}

// awaitDue returns false if ctx ends before a snapshot is due.
func (s *schedule) awaitDue(ctx context.Context, failed setback) bool {
	m := s.replica.machine
	defer s.dueAt.Store(0)
	for ctx.Err() == nil {
		needed := s.interval()
		s.dueAt.Store(needed)
		if m.lastSeen() == failed.since { // if they differ, Replica.Snapshot has succeeded meanwhile
			needed = max(needed, failed.logged)
		}
		if m.logged.bytes() >= needed || s.urgent.Load() || s.shouldReplace() {
			return true
		}
		select {
		case <-s.due:
		case <-ctx.Done():
		}
	}
	return false
}
