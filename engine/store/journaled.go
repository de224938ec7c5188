package store

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/engine/store/journal"
	"github.com/walle-log/walle/engine/store/synced"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// journaled is the write path of a store that has a journal. It logs each change, and then applies it to Pebble or, for
// an append, to the stream's unfinished pack in memory (openPacks). The package comment lists its rules.
type journaled struct {
	store       *Store
	dir         journal.Dir
	id          uint64          // see journal.Start
	writer      *journal.Writer // nil during the replay
	packs       *openPacks      // Store.open; during the replay, a separate set that no reader sees
	checkpoints checkpointer
	unawaited   int // bytes of changes since the last one with a sync; guarded by Store.writing

	awaited atomic.Uint64 // the journal position after the last change that asked for a sync

	sealing sync.Mutex // guards sealed
	sealed  uint64
}

// maxUnawaited is how many bytes of changes may wait in memory if no caller asks for a sync.
const maxUnawaited = 1 << 20

// submit adds c to the journal, and makes it visible. Store.writing must be held.
//
// An empty change with a sync is a probe of the disk. It gets a record too. Without a new record, the journal's writer
// would have nothing to sync, and would not touch the disk.
func (j *journaled) submit(c *format.Change, sync bool) (node.Pending, error) {
	if sync || !c.IsEmpty() {
		size := j.writer.Append(c.AppendTo)
		j.unawaited += size
		j.store.backlog.Add(int64(size))
	}
	if err := j.apply(c); err != nil {
		return nil, err
	}
	switch {
	case sync:
		j.unawaited = 0
		end := j.writer.End()
		j.awaited.Store(end)
		return &pendingRecord{journaled: j, end: end, raisesMark: len(c.Writes) > 0}, nil
	case j.unawaited > min(maxUnawaited, int(j.store.config.MemTableBytes)/4):
		j.unawaited = 0
		return done{}, j.sync(j.writer.End())
	}
	return done{}, nil
}

// apply puts a change into open packs or into Pebble's memtable.
func (j *journaled) apply(c *format.Change) error {
	for i := range c.Writes {
		if err := j.applyWrite(&c.Writes[i]); err != nil {
			return err
		}
	}
	switch c.Kind {
	case format.ApplyWrites:
		return nil
	case format.DropStream:
		if err := j.closePack(c.Stream); err != nil {
			return err
		}
	}
	return j.store.applyToPebble(c)
}

func (j *journaled) applyWrite(w *replication.Write) error {
	if j.collect(w) {
		return nil
	}
	if err := j.closePack(w.Stream); err != nil || j.collect(w) {
		return err
	}
	return j.writeToPebble(*w)
}

// collect adds w to the open pack of its stream, if it can.
func (j *journaled) collect(w *replication.Write) bool {
	return isAppend(w) && j.packs.add(w, j.lastStored)
}

// lastStored returns the entry above which a stream's open pack has to begin.
func (j *journaled) lastStored(stream replication.StreamID) replication.EntryID {
	if j.store.replaying { // Pebble may already have the entries; closing the pack then replaces them
		return 0
	}
	if e, known := j.store.extents[stream]; known {
		return e.high
	}
	return format.LastEntryID
}

func (j *journaled) closePack(stream replication.StreamID) error {
	return j.packs.close(stream, j.writeToPebble)
}

func (j *journaled) writeToPebble(w replication.Write) error {
	return j.store.applyToPebble(&format.Change{Kind: format.ApplyWrites, Writes: []replication.Write{w}})
}

// sync returns when the records below end are durable.
func (j *journaled) sync(end uint64) error {
	began := time.Now()
	if err := j.writer.Sync(end); err != nil {
		return j.store.failure.fail(fmt.Errorf("sync the journal: %w", err))
	}
	if took := time.Since(began); took > slowDisk { // Pebble does not watch such files
		j.store.config.Logger.Warn("disk is slow", "file", j.dir.Path, "operation", "sync of the journal", "for", took)
	}
	j.checkpoints.requestIfFull()
	return j.store.failure.first() // see failstopFS
}

// SyncTimes returns the SyncTimes of the journal.Writer, or zeros for a read-only store.
func (s *Store) SyncTimes() (last, present time.Duration) {
	if j := s.journaled.Load(); j != nil {
		return j.writer.SyncTimes()
	}
	return 0, 0
}

// seal syncs the journal, and records how far it is synced.
func (j *journaled) seal() error { return j.syncAndSeal(j.writer.End()) }

// sealAwaited is like seal, but writes no frame for changes that need no sync.
func (j *journaled) sealAwaited() error { return j.syncAndSeal(j.awaited.Load()) }

func (j *journaled) syncAndSeal(end uint64) error {
	if err := j.sync(end); err != nil {
		return err
	}
	return j.sealAt(end)
}

func (j *journaled) sealAt(end uint64) error {
	j.sealing.Lock()
	defer j.sealing.Unlock()
	if err := j.store.failure.first(); err != nil || end <= j.sealed {
		return err
	}
	if err := j.store.synced.Write(synced.JournalSlot, synced.End{Number: j.id, Size: int64(end)}); err != nil {
		return j.store.failure.fail(fmt.Errorf("seal the journal: %w", err))
	}
	j.sealed = end
	return nil
}

// close syncs the journal. The store must have no users.
func (j *journaled) close() error {
	j.checkpoints.stop()
	return j.writer.Close()
}

// pendingRecord is a change in the journal that may not be synced yet.
type pendingRecord struct {
	journaled  *journaled
	end        uint64
	raisesMark bool
}

func (p *pendingRecord) Wait() error {
	err := p.journaled.sync(p.end)
	if err == nil && p.raisesMark {
		raiseMark(&p.journaled.store.mark, p.end)
	}
	return err
}
