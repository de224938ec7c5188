package store

import (
	"fmt"
	"sync/atomic"
	"time"
)

// Damage in the last frame of the journal looks like a torn write, and a file that was cut off looks like a shorter one.
// So from time to time, and when it closes, the store seals the journal: it records in another file how far the journal
// is synced (package synced). No append waits for that.

// quietPeriods is the number of periods without an urgent change after which the sealer also syncs the changes that
// no caller waits for. The delay saves writes. On a node with one append a second, those changes share the sync of
// the next append, and need no page of their own.
const quietPeriods = 5

// sealer seals the journal in the background. It sleeps while everything is sealed.
type sealer struct {
	urgent     atomic.Bool   // the next period has to end with a seal
	changes    chan struct{} // holds one token; more are dropped
	quit, done chan struct{} // nil if the goroutine does not run
}

// changed notes a change. It is urgent if the node may acknowledge it.
func (s *sealer) changed(urgent bool) {
	if urgent {
		s.urgent.Store(true)
	}
	select {
	case s.changes <- struct{}{}:
	default:
	}
}

// start starts the goroutine that calls seal. seal(false) may leave out the changes that no caller has asked to sync.
func (s *sealer) start(period time.Duration, seal func(all bool)) {
	s.quit, s.done = make(chan struct{}), make(chan struct{})
	go s.run(period, seal)
}

// stop seals for the last time. The store must have no other users.
func (s *sealer) stop() {
	if s.quit != nil {
		close(s.quit)
		<-s.done
	}
}

func (s *sealer) run(period time.Duration, seal func(all bool)) {
	defer close(s.done)
	for s.awaitChange() {
		for quiet := 0; quiet < quietPeriods && s.sleep(period); {
			quiet++
			if s.urgent.Swap(false) {
				seal(false)
				quiet = 0
			}
		}
		s.takeChange()
		seal(true)
	}
}

// awaitChange returns false once the sealer is stopped and no change is left.
func (s *sealer) awaitChange() bool {
	select {
	case <-s.changes:
		return true
	case <-s.quit:
		return s.takeChange()
	}
}

func (s *sealer) takeChange() bool {
	select {
	case <-s.changes:
		return true
	default:
		return false
	}
}

func (s *sealer) sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-s.quit:
		return false
	}
}

// seal seals the journal. An error stops the store.
func (s *Store) seal(all bool) {
	j := s.journaled.Load()
	seal := j.sealAwaited
	if all {
		seal = j.seal
	}
	if s.failure.first() != nil {
		return
	}
	if err := seal(); err != nil {
		s.failure.fail(fmt.Errorf("seal the log: %w", err))
	}
}
