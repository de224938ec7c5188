package store

import (
	"sync"
	"time"
)

// stalls adds up the time in which Pebble holds writes back, because flushes or compactions are behind.
type stalls struct {
	mu    sync.Mutex // guards what follows
	ended time.Duration
	since time.Time // of the stall that is under way; zero if there is none
}

func (s *stalls) begin() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.since.IsZero() {
		s.since = time.Now()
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
