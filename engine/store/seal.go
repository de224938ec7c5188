package store

import (
	"fmt"
	"sync/atomic"
	"time"
)

// Damage in the last frame of the journal looks like a torn write, and a file that was cut off looks like a shorter one.
// So from time to time, and when it closes, the store seals the journal: it records in another file how far the journal
// is synced (package synced). No append waits for that.

// sealer is the state of the goroutine that seals the journal, or Pebble's log.
type sealer struct {
	writes     atomic.Uint64 // changes since the start
	stop, done chan struct{} // nil if the goroutine does not run
}

func (s *Store) startSealing() {
	s.sealer.stop, s.sealer.done = make(chan struct{}), make(chan struct{})
	go s.keepSealing()
}

// stopSealing seals the log for the last time. The store must have no other users.
func (s *Store) stopSealing() {
	if s.sealer.stop != nil {
		close(s.sealer.stop)
		<-s.sealer.done
	}
}

func (s *Store) keepSealing() {
	defer close(s.sealer.done)
	tick := time.NewTicker(s.config.SealAfter)
	defer tick.Stop()
	var sealed uint64
	for last := false; !last; {
		select {
		case <-tick.C:
		case <-s.sealer.stop:
			last = true
		}
		writes := s.sealer.writes.Load()
		if writes > sealed {
			s.seal()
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
