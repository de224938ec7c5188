package store

import (
	"fmt"
	"sync/atomic"
	"time"
)

// Damage in the last frame of the journal looks like a torn write, and a file that was cut off looks like a shorter one.
// So from time to time, and when it closes, the store seals the journal: it records in another file how far the journal
// is synced (package synced). No append waits for that.

// sealer seals the journal, or Pebble's log, in the background.
type sealer struct {
	writes     atomic.Uint64 // changes since the start
	quit, done chan struct{} // nil if the goroutine does not run
}

// start calls seal after each period with writes.
func (s *sealer) start(period time.Duration, seal func()) {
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

func (s *sealer) run(period time.Duration, seal func()) {
	defer close(s.done)
	tick := time.NewTicker(period)
	defer tick.Stop()
	var sealed uint64
	for last := false; !last; {
		select {
		case <-tick.C:
		case <-s.quit:
			last = true
		}
		if writes := s.writes.Load(); writes > sealed {
			seal()
			sealed = writes
		}
	}
}

// seal gives up after an error, which is the store's failure by then.
func (s *Store) seal() {
	seal := s.sealLog
	if j := s.journaled.Load(); j != nil {
		seal = j.seal
	}
	if s.failure.first() != nil {
		return
	}
	if err := seal(); err != nil {
		s.failure.fail(fmt.Errorf("seal the log: %w", err))
	}
}
