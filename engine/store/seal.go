package store

import (
	"fmt"
	"sync/atomic"
	"time"
)

// In the log itself, damage is recognized only if several later syncs follow it (checkLog). On an idle node, the last
// acknowledged write could wait for those indefinitely. So when writes pause, and when the store closes, it seals the
// log: it records in another file how far the log is synced (synced.go). Appends pay nothing for that.

// sealer is the state of the goroutine that seals the log.
type sealer struct {
	log        *lastSync
	writes     atomic.Uint64 // batches with content that are in the log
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
	var sealed, seen uint64
	for last := false; !last; {
		select {
		case <-tick.C:
		case <-s.sealer.stop:
			last = true
		}
		writes := s.sealer.writes.Load()
		if writes > sealed && (writes == seen || last) {
			s.seal()
			sealed = writes
		}
		seen = writes
	}
}

// seal gives up after an error, which is the store's failure by then.
func (s *Store) seal() {
	b := s.db.NewBatch() // an empty record, whose sync covers all writes before it
	if s.failure.first() != nil || b.LogData(nil, nil) != nil || s.commitAndWait(b) != nil {
		return
	}
	if err := s.synced.write(logSlot, s.sealer.log.get()); err != nil {
		s.failure.fail(fmt.Errorf("seal the log: %w", err))
	}
}
