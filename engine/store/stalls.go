package store

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// stalls adds up the time in which writes are held back, because flushes or compactions are behind.
type stalls struct {
	log     *slog.Logger
	flushed atomic.Bool // level 0 may have become too deep

	mu     sync.Mutex // guards what follows
	ended  time.Duration
	since  time.Time // of the stall that is under way; zero if there is none
	warned time.Time
}

// stallWarningEvery limits the warnings: the small memtables of a small disk cause many short stalls.
const stallWarningEvery = time.Minute

func (s *stalls) begin(reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.since.IsZero() {
		s.since = time.Now()
	}
	if time.Since(s.warned) >= stallWarningEvery {
		s.warned = time.Now()
		s.log.Warn("writes wait for compaction", "reason", reason, "total_wait", s.ended)
	}
}

func (s *stalls) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended, s.since = s.totalLocked(), time.Time{}
}

func (s *stalls) totalLocked() time.Duration {
	if s.since.IsZero() {
		return s.ended
	}
	return s.ended + time.Since(s.since)
}

// Stalled returns for how long writes have waited for flushes and compactions since Open, up to now.
func (s *Store) Stalled() time.Duration {
	s.stalls.mu.Lock()
	defer s.stalls.mu.Unlock()
	return s.stalls.totalLocked()
}
