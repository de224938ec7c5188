package journal

import (
	"encoding/binary"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/engine/store/directio"
)

// Writer adds records to a journal. It has no goroutine: the caller that waits for a record writes and syncs it, and
// the records that arrive meanwhile share the next sync.
type Writer struct {
	// MaxSpare is the size up to which the memory of a frame is reused. It may be changed before the first Append.
	MaxSpare int

	dir     Dir
	synced  atomic.Uint64 // see Synced
	written atomic.Int64  // see Written

	opened time.Time
	// The field began is when the running sync started, counted from the time in the field opened, or 0 if none is
	// running. The field took is how long the last sync took.
	began, took atomic.Int64

	turn      sync.Cond // see awaitTurn; its lock guards turnTaken
	turnTaken bool

	syncing sync.Mutex // held while the disk works; guards below
	file    *file
	at      Start  // the Start of the next frame
	spare   []byte // the memory of the last frame
	err     error  // J6

	mu    sync.Mutex // guards below
	frame []byte     // room for a header, and the records that are not written yet
	next  uint64     // the number of the next record
}

// NewWriter begins the segment that Create or Check has returned. The caller must have saved that Start (J4).
func (d Dir) NewWriter(at Start) (*Writer, error) {
	f, err := d.openForWrite(at.Segment)
	if err != nil {
		return nil, err
	}
	w := &Writer{MaxSpare: 16 << 20, dir: d, opened: time.Now(), file: f, at: at, frame: make([]byte, headerSize), next: at.Record}
	w.turn.L = new(sync.Mutex)
	w.synced.Store(at.Record)
	return w, nil
}

// Append adds a record, and returns its size. The function encode must append the record's bytes to its argument.
func (w *Writer) Append(encode func([]byte) []byte) (size int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	start := len(w.frame)
	w.frame = encode(append(w.frame, make([]byte, lengthSize)...))
	size = len(w.frame) - start - lengthSize
	binary.LittleEndian.PutUint32(w.frame[start:], uint32(size))
	w.next++
	return size
}

// End returns the number of the next record.
func (w *Writer) End() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.next
}

// Synced returns the number of the first record that is not durable.
func (w *Writer) Synced() uint64 { return w.synced.Load() }

// Written returns how many bytes the current segment has in its file.
func (w *Writer) Written() int64 { return w.written.Load() }

// SyncTimes returns how long the disk took for the last sync, and how long it has taken for the present one, if any.
func (w *Writer) SyncTimes() (last, present time.Duration) {
	if began := w.began.Load(); began != 0 {
		present = time.Since(w.opened) - time.Duration(began)
	}
	return time.Duration(w.took.Load()), present
}

// Sync returns when the records below end are durable.
func (w *Writer) Sync(end uint64) error {
	if end <= w.Synced() || !w.awaitTurn(end) {
		return nil
	}
	defer w.endTurn()
	w.syncing.Lock()
	defer w.syncing.Unlock()
	return w.syncLocked(end)
}

// awaitTurn admits one caller of Sync at a time. It returns false, without taking the turn, if the records below end
// are already durable.
//
// A plain mutex would not do. A caller that queued for it could wait through the next sync, although the previous one
// has covered its records. Rotate does queue for the mutex, because turns are not fair: it could wait for a turn for
// ever, and no other caller can rotate in its place.
func (w *Writer) awaitTurn(end uint64) bool {
	w.turn.L.Lock()
	defer w.turn.L.Unlock()
	for end > w.Synced() {
		if !w.turnTaken {
			w.turnTaken = true
			return true
		}
		w.turn.Wait()
	}
	return false
}

func (w *Writer) endTurn() {
	w.turn.L.Lock()
	defer w.turn.L.Unlock()
	w.turnTaken = false
	w.turn.Broadcast()
}

func (w *Writer) syncLocked(end uint64) error {
	if w.err != nil || end <= w.Synced() {
		return w.err
	}
	w.mu.Lock()
	frame, next := w.frame, w.next
	w.frame, w.spare = append(w.spare[:0], make([]byte, headerSize)...), nil
	w.mu.Unlock()

	frame = directio.Aligned(finishFrame(frame, w.at)) // aligned here, so that the memory is reused as spare
	w.began.Store(int64(time.Since(w.opened)))
	w.err = w.file.append(frame)
	w.took.Store(int64(time.Since(w.opened)) - w.began.Load())
	w.began.Store(0)
	if w.err != nil {
		return w.err
	}
	if cap(frame) <= w.MaxSpare {
		w.spare = frame
	}
	w.at.Record = next
	w.written.Store(w.file.end)
	w.synced.Store(next)
	return nil
}

// Rotate ends the current segment after the records that were appended so far, and begins the next. The caller
// must have saved the Start of the current one (J4).
func (w *Writer) Rotate() (Start, error) {
	w.syncing.Lock()
	defer w.syncing.Unlock()
	if err := w.syncLocked(w.End()); err != nil {
		return Start{}, err
	}
	next, err := w.dir.openForWrite(w.at.Segment + 1)
	if err != nil {
		return Start{}, err
	}
	w.err, w.file = w.file.Close(), next
	w.at.Segment++
	w.written.Store(0)
	return w.at, w.err
}

// Close syncs all records. Sync may still be called for them afterwards.
func (w *Writer) Close() error {
	w.syncing.Lock()
	defer w.syncing.Unlock()
	return errors.Join(w.syncLocked(w.End()), w.file.Close())
}
