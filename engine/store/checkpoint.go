package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/engine/store/journal"
	"github.com/walle-log/walle/replication"
)

// checkpointer makes checkpoints. A checkpoint moves the content of the journal into Pebble's files, while appends
// continue:
//
//  1. The journal begins a new segment.
//  2. All open packs are closed. Pebble's memtables now have every change of the earlier segments.
//  3. The start of the new segment is written to the memtable. Pebble flushes in order, so that record cannot
//     become durable before those changes.
//  4. Pebble flushes. The next checkpoint may then reuse the file of the earlier segment.
type checkpointer struct {
	journaled *journaled
	fullAt    atomic.Int64  // the size of the current segment at which the next checkpoint is due
	requests  chan struct{} // holds one; more are dropped
	quit      chan struct{}
	runs      sync.WaitGroup

	running sync.Mutex // held during a checkpoint; guards saved
	saved   journal.Start
}

const (
	// startRecord names the node's record that holds the journal.Start of the last checkpoint, field by field. The
	// name sorts after those of the other records, so that the table that each checkpoint writes does not overlap
	// their keys.
	startRecord = "wal"
	// checkpointEvery limits how long a change stays only in the journal. Damage there would affect the whole node,
	// and not just one stream.
	checkpointEvery = 10 * time.Minute
	// packsAtOnce is how many packs a checkpoint closes before it lets Apply go on.
	packsAtOnce = 16
)

// Checkpoint returns when everything that was applied is in Pebble's tables and blob files.
func (s *Store) Checkpoint() error {
	if s.config.ReadOnly {
		return pebble.ErrReadOnly
	}
	return s.journaled.Load().checkpoints.runIf(func() bool { return true })
}

func (c *checkpointer) start() {
	c.requests, c.quit = make(chan struct{}, 1), make(chan struct{})
	c.journaled.store.backlog.Store(0)
	c.setLimit(c.saved.Segment)
	c.runs.Go(func() {
		for {
			due := c.isFull
			select {
			case <-c.quit:
				return
			case <-c.requests:
			case <-time.After(checkpointEvery):
				due = func() bool { return c.journaled.writer.Written() > 0 }
			}
			if c.runIf(due) != nil { // the store has failed or is closed
				return
			}
		}
	})
}

func (c *checkpointer) stop() {
	close(c.quit)
	c.runs.Wait()
}

// setLimit picks the size of a segment pseudo-randomly, between a half and seven eighths of a memtable. The replicas
// of a stream get the same entries. With equal limits they would all flush at the same moment, and so delay a
// majority.
func (c *checkpointer) setLimit(segment uint64) {
	s := c.journaled.store
	random, eighth := xxhash.Sum64(fmt.Append(nil, s.Identity().Name, segment)), s.config.MemTableBytes/8
	c.fullAt.Store(int64(4*eighth + random%(3*eighth)))
}

func (c *checkpointer) isFull() bool {
	limit := c.fullAt.Load()
	if c.journaled.store.separation.diskLow() {
		// Keep the journal's files small; each small sync adds a whole page to them.
		limit /= 8
	}
	return c.unsaved() >= limit
}

// unsaved returns the bytes that a replay would write (Store.backlog), or the size of the current segment if that is
// larger. The segment can be larger because each sync is padded to whole pages.
func (c *checkpointer) unsaved() int64 {
	return max(c.journaled.store.backlog.Load(), c.journaled.writer.Written())
}

// requestIfFull starts a checkpoint in the background if one is due.
func (c *checkpointer) requestIfFull() {
	if !c.isFull() {
		return
	}
	select {
	case c.requests <- struct{}{}:
	default:
	}
}

// awaitRoom makes a checkpoint if a change of the given size would take the backlog beyond its limit (S5). A change
// that exceeds the limit by itself goes ahead once the backlog is empty.
func (c *checkpointer) awaitRoom(size int) error {
	s := c.journaled.store
	s.pace.urgent.Store(c.unsaved() > s.config.maxBacklog()*2/3)
	exceeds := func() bool { return c.unsaved() > max(0, s.config.maxBacklog()-int64(size)) }
	if !exceeds() {
		return nil
	}
	s.stalls.begin("the journal is full")
	defer s.stalls.end()
	return c.runIf(exceeds)
}

// runIf waits for a running checkpoint, and then makes another if due still returns true. Any error stops the store,
// because starting a new segment after an unfinished checkpoint would break rule J4 of package journal.
func (c *checkpointer) runIf(due func() bool) error {
	c.running.Lock()
	defer c.running.Unlock()
	s := c.journaled.store
	if err := s.enter(); err != nil {
		return err
	}
	defer s.users.leave()
	if !due() {
		return nil
	}
	backlog := s.backlog.Load()
	next, err := c.journaled.writer.Rotate()
	if err == nil {
		c.setLimit(next.Segment)
		err = c.closePacks()
	}
	if err == nil {
		err = c.save(next)
	}
	if err != nil {
		return s.failure.fail(fmt.Errorf("checkpoint: %w", err))
	}
	s.backlog.Add(-backlog)
	return nil
}

// wipeIdle overwrites the next piece of the journal file that is not in use (rule J7 of package journal). While
// running is held and the store has not failed, the last checkpoint has succeeded. So saved is durable, and neither
// the writer nor a replay uses the other file.
func (c *checkpointer) wipeIdle(w *journal.Wipe) (wiped bool, err error) {
	c.running.Lock()
	defer c.running.Unlock()
	if err := c.journaled.store.enter(); err != nil {
		return false, err
	}
	defer c.journaled.store.users.leave()
	return w.Step(c.saved)
}

// closePacks closes the packs that are open now.
func (c *checkpointer) closePacks() error {
	s := c.journaled.store
	s.writing.Lock() // a change that is in the journal may be about to open a pack
	streams := s.open.streams()
	s.writing.Unlock()
	for some := range slices.Chunk(streams, packsAtOnce) {
		s.writing.Lock()
		err := c.closeAndRelease(some)
		s.writing.Unlock()
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *checkpointer) closeAndRelease(streams []replication.StreamID) error {
	for _, stream := range streams {
		if err := c.journaled.closePack(stream); err != nil {
			return err
		}
		c.journaled.packs.release(stream)
	}
	return nil
}

// save records where the next replay starts, and flushes the memtables.
func (c *checkpointer) save(start journal.Start) error {
	s := c.journaled.store
	value, err := binary.Append(nil, binary.LittleEndian, start)
	if err != nil {
		return err
	}
	if err := s.db.Set(format.AppendMetaKey(nil, startRecord), value, pebble.NoSync); err != nil {
		return err
	}
	c.saved = start
	return s.flush()
}

// readStart reads what save has written. It changes no file, so that a directory can be refused as it was found.
func readStart(path string, options *pebble.Options) (start journal.Start, err error) {
	options = options.Clone()
	options.ReadOnly = true
	db, err := pebble.Open(path, options)
	if err != nil {
		return start, err
	}
	defer db.Close() // it was only read
	value, closer, err := db.Get(format.AppendMetaKey(nil, startRecord))
	if err != nil {
		return start, fmt.Errorf("the node's record %q: %w", startRecord, err)
	}
	_, err = binary.Decode(value, binary.LittleEndian, &start)
	return start, errors.Join(err, closer.Close())
}

// reread reads the records that a start would replay.
func (c *checkpointer) reread() error {
	c.running.Lock()
	defer c.running.Unlock()
	return c.journaled.dir.Replay(c.saved, c.journaled.writer.Synced(), func([]byte) error { return nil })
}
