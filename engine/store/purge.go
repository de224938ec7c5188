package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/cockroachdb/errors/oserror"
	"github.com/cockroachdb/pebble/v2"

	"github.com/walle-log/walle/engine/store/datadir"
	"github.com/walle-log/walle/internal/backoff"
)

// These errors can keep a purge from finishing, although the store still works.
var (
	ErrNoRoom       = errors.New("the disk has too little free space")
	ErrDamagedFiles = errors.New("damaged files are kept")
	ErrFileInUse    = errors.New("a replaced file is still in use")
)

// Purge removes from the store's files all entries that were trimmed, truncated or dropped before the call, while other
// calls go on. It calls progress with its present step, and the bytes that this step has left. One purge may run at a time.
//
//  1. A checkpoint puts the deletions into tables.
//  2. Both files of the journal are overwritten, each while it is idle.
//  3. All tables are compacted into the last level, where no key hides another. That copies keys, not entries.
//  4. Pebble rewrites each blob file that has a value without a key.
//  5. Pebble deletes the replaced files, once no iterator uses them.
//
// Steps 3 to 5 end as soon as the files show the wanted result, no matter which compaction produced it. No step
// changes what a reader or a replay finds, so a crash only loses work.
func (s *Store) Purge(ctx context.Context, progress func(step string, bytesLeft uint64)) error {
	p := &purge{store: s, journaled: s.journaled.Load(), progress: progress}
	if s.config.ReadOnly {
		return pebble.ErrReadOnly
	}
	for _, step := range []func(context.Context) error{p.checkpoint, p.wipeJournal, p.compactKeys, p.rewriteBlobs, p.awaitRemovals} {
		if err := step(ctx); err != nil {
			return cmp.Or(s.failure.first(), err)
		}
	}
	return p.asUser(p.finish)
}

// purge is one call of Purge.
type purge struct {
	store     *Store
	journaled *journaled
	progress  func(step string, bytesLeft uint64)

	// The field live has the length of the values in each blob file that still had a key at the end of compactKeys.
	live map[blobID]uint64

	freeAtRetry uint64 // the disk's free bytes when compactions that had no room last tried again
}

const (
	// lookPause is the length of a purge's pause, as a multiple of the time that its last check of the files took.
	lookPause = 20
	// removalTimeout is far longer than a compaction takes, or a read keeps its iterator.
	removalTimeout = 5 * time.Minute
)

// asUser runs a short part of the purge as a registered user of the store. Close waits only for that part.
func (p *purge) asUser(do func() error) error {
	if err := p.store.enter(); err != nil {
		return err
	}
	defer p.store.users.leave()
	return do()
}

// checkpoint makes a checkpoint only if the disk has room for it, because a flush that finds no space stops the
// store.
func (p *purge) checkpoint(context.Context) error {
	s := p.store
	usage, err := s.config.FS.GetDiskUsage(s.config.Dir)
	if err == nil && usage.AvailBytes < uint64(s.backlog.Load())+lastReserve(s.space.reserve) {
		return ErrNoRoom
	}
	return s.Checkpoint()
}

func (p *purge) wipeJournal(ctx context.Context) error {
	wipe, err := p.journaled.dir.NewWipe()
	if err != nil {
		return err
	}
	for wipe.Left() > 0 && ctx.Err() == nil {
		p.progress("overwriting the journal", wipe.Left())
		began := time.Now()
		wiped, err := p.journaled.checkpoints.wipeIdle(wipe)
		if err == nil && !wiped {
			err = p.checkpoint(ctx)
		}
		if err != nil {
			return err
		}
		if !p.store.pace.idle() {
			backoff.Sleep(ctx, min(longPause*time.Since(began), maxPause))
		}
	}
	return ctx.Err()
}

// await calls the function look repeatedly with the current files, until that function reports that the step has no
// bytes left.
func (p *purge) await(ctx context.Context, step string, look func(*layout) (bytesLeft uint64, err error)) error {
	for delay := (backoff.Delay{Min: time.Millisecond, Max: 500 * time.Millisecond}); ; {
		began, left := time.Now(), uint64(0)
		err := p.asUser(func() error {
			l, err := p.store.files.layoutOf(pebble.KeyRange{Start: noKeys.Start, End: allEntries.End})
			if err != nil {
				return err
			}
			defer l.close()
			left, err = look(l)
			return err
		})
		if err != nil || left == 0 {
			return err
		}
		p.progress(step, left)
		if !backoff.Sleep(ctx, max(delay.Next(), min(lookPause*time.Since(began), maxRest))) {
			return ctx.Err()
		}
	}
}

// checkCompactions returns an error if compactions cannot be expected to succeed.
func (p *purge) checkCompactions() error {
	switch s := p.store; {
	case s.room.waiting() && !p.retryWithMoreRoom():
		return ErrNoRoom
	case s.damaged.due.Load() || s.damaged.stays.Load() != nil:
		return p.errDamaged()
	}
	return nil
}

// retryWithMoreRoom lets compactions try again if more space is free than at the previous retry. Pebble deletes
// replaced files in the background, so a compaction can lack the space that the one before it is about to give back.
func (p *purge) retryWithMoreRoom() bool {
	s := p.store
	usage, err := s.config.FS.GetDiskUsage(s.config.Dir)
	if err != nil || usage.AvailBytes <= p.freeAtRetry {
		return false
	}
	p.freeAtRetry = usage.AvailBytes
	s.compactor.retry()
	return true
}

func (p *purge) errDamaged() error {
	return fmt.Errorf("%w in %s", ErrDamagedFiles, p.store.dir.File(datadir.DamagedName))
}

// compactKeys waits until the keys from before the purge are all in the last level, and no table is only a part of its file.
func (p *purge) compactKeys(ctx context.Context) error {
	s := p.store
	var end pebble.SeqNum // a sequence number above all keys from before the purge
	return p.await(ctx, "compacting tables", func(l *layout) (left uint64, err error) {
		if end == 0 {
			end = l.lastSeqNum() + 1
			s.compactor.retry() // they may have less to write than when they found no room
		}
		next := pebble.KeyRange{Start: allEntries.End, End: allEntries.Start}
		for _, t := range l.tables {
			mayHide := t.level < len(s.files.options.Levels)-1 && t.SmallestSeqNum < end
			if !t.overlaps(allEntries) || (!mayHide && !t.virtual) {
				continue
			}
			if b := t.bounds(); left < maxCompacted {
				next = pebble.KeyRange{Start: minKey(next.Start, b.Start), End: maxKey(next.End, b.End)}
			}
			left += t.fileSize
		}
		if left == 0 {
			p.live = l.referenced()
			return 0, nil
		}
		if err := p.checkCompactions(); err != nil || !s.compactor.idle() {
			return left, err
		}
		err = s.reclaimer.compactPartsIf(func(*table) bool { return true })
		s.compactor.add(next)
		return left, err
	})
}

// rewriteBlobs waits until no blob file holds dead values. It is not enough that a file has been rewritten, because
// the rewrite may have begun while the dead values still had their keys.
func (p *purge) rewriteBlobs(ctx context.Context) error {
	s := p.store
	s.separation.purging.Store(true)
	defer s.separation.purging.Store(false)
	return p.await(ctx, "rewriting files", func(l *layout) (left uint64, err error) {
		for id, live := range p.live {
			if file, exists := l.blobs(id); exists && file.values > live {
				left += file.size
			}
		}
		if left == 0 {
			return 0, nil
		}
		if err := p.checkCompactions(); err != nil {
			return left, err
		}
		if s.scheduler.idle() && !s.separation.resting() {
			s.flushLater()
		}
		return left, nil
	})
}

// awaitRemovals waits until each file that is there now is either gone or a part of the database. The outputs of running
// compactions become one or the other.
func (p *purge) awaitRemovals(ctx context.Context) error {
	f := &p.store.files
	names, err := p.store.config.FS.List(f.path)
	if err != nil {
		return err
	}
	unused := make(map[string]bool)
	for _, name := range names {
		if slices.Contains([]string{".sst", blobSuffix, ".log"}, path.Ext(name)) {
			unused[f.disk.PathJoin(f.path, name)] = true
		}
	}
	began := time.Now()
	return p.await(ctx, "deleting files", func(l *layout) (left uint64, err error) {
		for _, t := range l.tables {
			delete(unused, t.path)
		}
		for id := range l.referenced() {
			file, _ := l.blobs(id)
			delete(unused, file.path)
		}
		for name := range unused {
			switch info, err := p.store.config.FS.Stat(name); {
			case oserror.IsNotExist(err):
				delete(unused, name)
			case err != nil:
				return 0, err
			default:
				left += uint64(info.Size())
			}
		}
		if left > 0 && time.Since(began) > removalTimeout {
			return left, fmt.Errorf("%w: %s", ErrFileInUse, slices.Min(slices.Collect(maps.Keys(unused))))
		}
		return left, nil
	})
}

// finish makes the removals durable, and looks for the files that only an operator may remove.
func (p *purge) finish() error {
	s := p.store
	s.writing.Lock() // no salvage can run now, so the file can only be left over from a crash
	err := s.files.disk.Remove(s.dir.File(datadir.SalvageName))
	s.writing.Unlock()
	if err != nil && !oserror.IsNotExist(err) {
		return err
	}
	if err := cmp.Or(datadir.Sync(s.files.disk, s.files.path), datadir.Sync(s.files.disk, s.config.Dir), s.failure.first()); err != nil {
		return err
	}
	switch kept, err := s.config.FS.List(s.dir.File(datadir.DamagedName)); {
	case len(kept) > 0:
		return p.errDamaged()
	case oserror.IsNotExist(err):
		return nil
	default:
		return err
	}
}
