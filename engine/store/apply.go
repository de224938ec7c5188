package store

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// Apply applies writes as one atomic batch: after a crash either all of them are there or
// none. See node.Storage.
func (s *Store) Apply(writes []replication.Write, sync bool) (node.Pending, error) {
	if err := s.enter(); err != nil {
		return nil, err
	}
	defer s.users.leave()
	s.writing.Lock()
	defer s.writing.Unlock()
	s.batches.Add(1)
	s.findDamageAtCuts(writes)
	if s.damaged.due.Load() {
		s.replaceDamaged()
	}
	if err := s.checkStays(); err != nil {
		return nil, err
	}
	s.awaitCompactions()
	dying := make(map[int]count) // by write
	for i := range writes {
		if w := &writes[i]; w.Below > 1 {
			dying[i] = s.countDying(w.Stream, w.Below-1)
		}
	}
	b, err := s.fill(writes)
	if err != nil {
		return nil, s.failure.fail(err)
	}
	s.pace.batchApplied(b.Len())
	p, err := s.applyBatch(b, sync)
	if err != nil {
		return nil, err
	}
	s.sizes.applied(writes)
	for i, counted := range dying {
		s.trims.trimmed(writes[i].Stream, writes[i].Below, counted)
	}
	return p, nil
}

func (s *Store) applyBatch(b *pebble.Batch, sync bool) (node.Pending, error) {
	if sync {
		// An empty batch would not be synced, nor the unsynced batches before it.
		if b.Empty() {
			if err := b.LogData(nil, nil); err != nil {
				return nil, s.failure.fail(err)
			}
		}
		return s.commitSync(b, &s.mark)
	}
	if err := s.commit(b, pebble.NoSync); err != nil {
		return nil, err
	}
	return done{}, b.Close()
}

// commitSync applies b and starts its sync. The caller has to wait for the returned
// Pending, which raises mark unless that is nil.
func (s *Store) commitSync(b *pebble.Batch, mark *atomic.Uint64) (node.Pending, error) {
	if err := s.commit(b, pebble.Sync); err != nil {
		return nil, err
	}
	return &pending{batch: b, failure: s.failure, mark: mark}, nil
}

// commitAndWait applies b and returns once it is durable.
func (s *Store) commitAndWait(b *pebble.Batch) error {
	p, err := s.commitSync(b, nil)
	if err != nil {
		return err
	}
	return p.Wait()
}

// commit applies b and makes it visible to readers. With pebble.Sync the caller still has
// to wait for the sync. After an error b is not closed but left to the garbage collector,
// because Pebble may still use it.
func (s *Store) commit(b *pebble.Batch, opts *pebble.WriteOptions) (err error) {
	if s.config.ReadOnly {
		return pebble.ErrReadOnly
	}
	if b.Count() > 0 {
		defer s.sealer.writes.Add(1)
	}
	if opts.Sync {
		err = s.db.ApplyNoSyncWait(b, opts)
	} else {
		err = s.db.Apply(b, opts)
	}
	if err != nil {
		return s.failure.fail(fmt.Errorf("apply: %w", err))
	}
	return s.failure.first()
}

// done is the Pending of a batch that was applied without sync.
type done struct{}

func (done) Wait() error { return nil }

// pending is a batch whose sync is under way.
type pending struct {
	failure *failure
	mark    *atomic.Uint64

	once  sync.Once // guards batch and err
	batch *pebble.Batch
	err   error
}

func (p *pending) Wait() error {
	p.once.Do(func() {
		if err := p.batch.SyncWait(); err != nil {
			p.failure.fail(fmt.Errorf("sync: %w", err))
		}
		// A failed sync was recorded before SyncWait returned: see failstopFS.
		if p.err = p.failure.first(); p.err != nil {
			return
		}
		if p.mark != nil {
			raiseMark(p.mark, p.batch)
		}
		p.err = p.batch.Close()
		p.batch = nil
	})
	return p.err
}
