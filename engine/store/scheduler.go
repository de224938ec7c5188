package store

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// scheduler lets Pebble's compactions run, and pauses them after one has failed. With its own scheduler Pebble repeats
// a failed compaction of level 0 at once, so a table that cannot be read takes a whole processor. A pause in the
// file system would not help: such a compaction may fail before it creates a file.
//
// Pebble asks for permission by calling TrySchedule. After a refusal, it waits until grant calls it back.
type scheduler struct {
	granting sync.Mutex  // held while Pebble is asked for a compaction, which takes Pebble's mutex
	waived   atomic.Bool // waived suspends the hold and the pause: see compactor.rush. It changes only with mu held

	mu      sync.Mutex             // guards below; taken with Pebble's mutex held
	db      pebble.DBForCompaction // nil while the database is not open
	running int
	held    bool          // see compactionRoom
	pause   time.Duration // the length of the last pause
	until   time.Time     // when that pause ends
	timer   *time.Timer   // calls grant
}

// The pause doubles with each failure in a row.
const (
	minFailurePause = 250 * time.Millisecond
	maxFailurePause = 30 * time.Second
)

// failed begins a pause, and returns its end.
func (s *scheduler) failed() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waived.Store(false)
	if time.Since(s.until) > maxFailurePause {
		s.pause = 0
	}
	s.pause = min(max(2*s.pause, minFailurePause), maxFailurePause)
	s.until = time.Now().Add(s.pause)
	return s.until
}

// resume ends the current pause. Call it when the cause of the failure is gone.
func (s *scheduler) resume() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.until = time.Time{}
	s.grantInLocked(0)
}

// hold keeps compactions from starting while the parameter held is true.
func (s *scheduler) hold(held bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.held && !held {
		s.grantInLocked(0)
	}
	s.held = held
}

// waive suspends the hold and the pause until the next failure, if its argument is true. If the argument is false,
// waive puts both back in force.
func (s *scheduler) waive(waived bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waived.Store(waived)
	s.grantInLocked(0)
}

// idle reports whether no compaction runs, although one could.
func (s *scheduler) idle() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.running == 0 && s.freeLocked()
}

// ifPebbleIsFirst calls cancel if it is safe to cancel a waiting manual compaction. Pebble (v2.1.7) remembers which
// compaction it will run next, and panics if that one was cancelled. So cancelling is safe only while the next
// compaction is an automatic one, which Pebble runs before all manual ones.
//
// While a compaction waits, Pebble picks its next one only when the scheduler asks, and the scheduler asks only under
// the mutex granting. ifPebbleIsFirst holds that mutex until cancel returns. So cancel must not return before the
// manual compaction has left Pebble's queue.
func (s *scheduler) ifPebbleIsFirst(cancel func()) {
	s.granting.Lock()
	defer s.granting.Unlock()
	s.mu.Lock()
	db := s.db
	s.mu.Unlock()
	if db == nil {
		return
	}
	if waiting, next := db.GetWaitingCompaction(); waiting && next.Score > 0 {
		cancel()
	}
}

// grant starts the compactions that wait, as far as they may run.
func (s *scheduler) grant() {
	s.granting.Lock()
	defer s.granting.Unlock()
	for {
		s.mu.Lock()
		db, free := s.db, s.freeLocked()
		s.mu.Unlock()
		if !free {
			return
		}
		if waiting, _ := db.GetWaitingCompaction(); !waiting || !db.Schedule(grantHandle{s}) {
			return
		}
		s.mu.Lock()
		s.running++
		s.mu.Unlock()
	}
}

// freeLocked reports whether another compaction may start. During a pause, it arranges for grant to be called when the
// pause ends.
func (s *scheduler) freeLocked() bool {
	if left := time.Until(s.until); left > 0 && !s.waived.Load() {
		s.grantInLocked(left)
		return false
	}
	return s.db != nil && (!s.held || s.waived.Load()) && s.running < s.db.GetAllowedWithoutPermission()
}

func (s *scheduler) grantInLocked(d time.Duration) {
	if s.timer != nil {
		s.timer.Stop()
	}
	if s.db != nil {
		s.timer = time.AfterFunc(d, s.grant)
	}
}

// The methods of pebble.CompactionScheduler.

func (s *scheduler) Register(_ int, db pebble.DBForCompaction) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.db = db
}

func (s *scheduler) Unregister() {
	s.granting.Lock()
	defer s.granting.Unlock()
	s.Register(0, nil)
	s.resume() // stops the timer
}

func (s *scheduler) TrySchedule() (bool, pebble.CompactionGrantHandle) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.freeLocked() {
		return false, nil
	}
	s.running++
	return true, grantHandle{s}
}

func (s *scheduler) UpdateGetAllowedWithoutPermission() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.grantInLocked(0)
}

// grantHandle is the permission of one compaction to run.
type grantHandle struct{ scheduler *scheduler }

func (grantHandle) Started()                                          {}
func (grantHandle) MeasureCPU(pebble.CompactionGoroutineKind)         {}
func (grantHandle) CumulativeStats(pebble.CompactionGrantHandleStats) {}

func (h grantHandle) Done() {
	h.scheduler.mu.Lock()
	h.scheduler.running--
	h.scheduler.mu.Unlock()
	h.scheduler.grant()
}
