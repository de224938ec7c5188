package store

import (
	"fmt"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/walle-log/walle/replication/node"
)

// Until BeginJournal, changes become durable in Pebble's own log, so that release 0.3 can still open the directory.
// Only this file and package synced deal with that log.

// commitToLog makes b visible to readers, and starts its sync. The caller has to wait for the result.
func (s *Store) commitToLog(b *pebble.Batch, raisesMark bool) (node.Pending, error) {
	var err error
	if b.Empty() { // it would not be synced, nor the unsynced batches before it
		err = b.LogData(nil, nil)
	}
	if err == nil {
		err = s.db.ApplyNoSyncWait(b, pebble.Sync)
	}
	if err != nil {
		return nil, s.failure.fail(fmt.Errorf("apply: %w", err))
	}
	return pendingBatch(sync.OnceValue(func() error {
		if err := b.SyncWait(); err != nil {
			s.failure.fail(fmt.Errorf("sync: %w", err))
		}
		if err := s.failure.first(); err != nil { // see failstopFS
			return err
		}
		// An empty batch uses no number, and Pebble forgets that of a very large one. The next batch covers both.
		if raisesMark && b.Count() > 0 && b.SeqNum() > 0 {
			raiseMark(&s.mark, uint64(b.SeqNum())+uint64(b.Count()))
		}
		return b.Close()
	})), s.failure.first()
}

type pendingBatch func() error

func (wait pendingBatch) Wait() error { return wait() }

// sealLog syncs the log, and records how far it is synced.
func (s *Store) sealLog() error {
	p, err := s.commitToLog(s.db.NewBatch(), false)
	if err != nil {
		return err
	}
	if err := p.Wait(); err != nil {
		return err
	}
	return s.logs.Seal(s.synced)
}
