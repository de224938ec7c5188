package catalog

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/replication"
)

// saver writes the fold, the catalog's state in memory, to disk soon after every change. If the nodes with the system
// stream are lost, the saved fold is all that tells a node what its replicas are.
//
// The saver writes in a goroutine of its own, because a node whose disk hangs must still follow the catalog. Changes
// that arrive during the pause after a write are saved together by the next write.
type saver struct {
	catalog *Catalog
	next    atomic.Pointer[state.Fold] // the fold to write next; nil if there is none
	wake    chan struct{}              // capacity 1: signals that next was set
	writing chan struct{}              // capacity 1: a lock, so that folds reach the disk in order
	size    atomic.Int64               // the size in bytes of the fold that was written last
}

// saveRate limits how many bytes a second the saver writes while the catalog keeps changing.
const saveRate = 2 << 20

func newSaver(c *Catalog) *saver {
	return &saver{catalog: c, wake: make(chan struct{}, 1), writing: make(chan struct{}, 1)}
}

// run saves until ctx ends.
func (s *saver) run(ctx context.Context) {
	for backoff.Sleep(ctx, max(s.catalog.cfg.SavePause, time.Duration(s.size.Load())*time.Second/saveRate)) {
		select {
		case <-s.wake:
			s.flush()
		case <-ctx.Done():
		}
	}
}

// saveSoon schedules a save of f's current state. The caller must already have asked the engine to delete all streams
// that f has dropped.
func (s *saver) saveSoon(f *state.Fold) {
	s.saveLater(f)
	s.hurry()
}

// saveLater is like saveSoon, but does not wake the saver, so f is saved only with the next write.
func (s *saver) saveLater(f *state.Fold) { s.next.Store(f.Encodable()) }

// hurry wakes the saver if the fold of the last saveLater has not been written yet.
func (s *saver) hurry() {
	if s.next.Load() == nil {
		return
	}
	select {
	case s.wake <- struct{}{}:
	default: // a signal is already pending
	}
}

// report returns the version on disk to another node. That node may be waiting for a later version, so report also
// wakes the saver.
func (s *saver) report() replication.EntryID {
	s.hurry()
	return replication.EntryID(s.catalog.saved.Load())
}

// flush returns once the fold of the last saveLater is on disk. A failed write is not repeated, because the store
// has then failed or is closed. The next start only has to read more entries.
func (s *saver) flush() {
	s.writing <- struct{}{}
	defer func() { <-s.writing }()
	c, f := s.catalog, s.next.Swap(nil)
	if f == nil {
		return
	}
	if err := s.write(f); err != nil {
		c.cfg.Logger.Warn("the catalog could not be saved", "version", f.Now().Version(), "error", err)
		return
	}
	c.saved.Store(uint64(f.Now().Version()))
	select {
	case c.saves <- struct{}{}:
	default: // a signal is already pending
	}
}

// write saves f, but first waits for the overdue changes of replicas, such as deletions. After a restart the node
// applies only the entries that follow f, so it would never repeat an unfinished deletion. write does not wait for
// changes of the system stream's replica, because those wait for this write (updater.save).
func (s *saver) write(f *state.Fold) error {
	c := s.catalog
	upkeep := c.cfg.Engine.Upkeep
	streams := slices.DeleteFunc(upkeep.Overdue(), func(id replication.StreamID) bool { return id == replication.SystemStream })
	if err := upkeep.Await(context.Background(), streams...); err != nil {
		return err
	}
	if err := c.cfg.RaiseFormat(int(f.Now().ClusterVersion())); err != nil {
		return err
	}
	saved := f.Encode()
	s.size.Store(int64(len(saved)))
	return c.cfg.Meta.SetMeta(metaFold, saved)
}
