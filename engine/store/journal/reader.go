package journal

import (
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/internal/borrowed"
)

// Check finds the end of a journal, reading from the saved Start on. No Writer may have the journal open. The caller
// knows that all records with numbers below the parameter synced were durable. Check returns the Start for the next
// Writer, or an error if synced records are lost.
func (d Dir) Check(saved Start, synced uint64) (Start, error) {
	r, err := d.newReader(saved)
	if err != nil {
		return Start{}, err
	}
	defer r.close()
	for more := true; more; {
		more, err = r.readFrame(func([]byte) error { return nil })
		if err != nil {
			return Start{}, err
		}
	}
	later, err := r.findLaterFrame()
	if err != nil {
		return Start{}, err
	}
	if later || r.at.Record < synced {
		return Start{}, r.errDamaged()
	}
	return Start{Journal: saved.Journal, Segment: saved.Segment + files, Record: r.at.Record}, nil // J5
}

// Replay calls apply with each record from the saved Start up to end, which Check or Synced has returned. A record is
// valid only during the call.
func (d Dir) Replay(saved Start, end uint64, apply func(record []byte) error) error {
	r, err := d.newReader(saved)
	if err != nil {
		return err
	}
	defer r.close()
	for r.at.Record < end {
		found, err := r.readFrame(apply)
		if err != nil {
			return err
		}
		if !found {
			return r.errDamaged()
		}
	}
	return nil
}

// reader reads the frames of a saved segment, and of the next one if a checkpoint was under way.
type reader struct {
	dir    Dir
	saved  Start
	files  []file
	at     Start // the Start of the next frame
	offset int64 // the next frame's offset in its file, unless it begins the next segment
	frame  []byte
}

func (d Dir) newReader(saved Start) (*reader, error) {
	r := &reader{dir: d, saved: saved, at: saved, frame: make([]byte, pageSize)}
	for segment := range uint64(files) {
		f, err := d.openForRead(segment)
		if err != nil {
			r.close()
			return nil, err
		}
		r.files = append(r.files, f)
	}
	return r, nil
}

func (d Dir) openForRead(segment uint64) (file, error) {
	f, err := d.FS.Open(d.pathOf(segment), vfs.SequentialReadsOption)
	if err != nil {
		return file{}, err
	}
	info, err := f.Stat()
	if err != nil {
		return file{}, errors.Join(err, f.Close())
	}
	return file{File: f, size: info.Size()}, nil
}

func (r *reader) close() {
	for _, f := range r.files {
		f.Close() // it was only read
	}
}

// readFrame calls apply with the records of the next frame, if that is there and intact.
func (r *reader) readFrame(apply func(record []byte) error) (found bool, err error) {
	found, err = r.moveTo(r.at, r.offset)
	if !found && err == nil {
		next := r.at
		next.Segment++
		found, err = r.moveTo(next, 0)
	}
	if !found {
		return false, err
	}
	for rest := r.frame[headerSize:]; len(rest) > 0; r.at.Record++ {
		record, after, ok := cutRecord(rest)
		if !ok {
			return false, r.errDamaged()
		}
		if err := apply(record); err != nil {
			return false, err
		}
		rest = after
	}
	r.offset += int64(padded(len(r.frame)))
	return true, nil
}

// moveTo moves to an offset in the file of a segment, if the wanted frame is there.
func (r *reader) moveTo(want Start, offset int64) (found bool, err error) {
	found, err = r.load(&r.files[want.Segment%files], offset, func(at Start) bool { return at == want })
	if found {
		r.at, r.offset = want, offset
	}
	return found, err
}

// findLaterFrame reports whether any page begins a frame with records that were not read (J2).
func (r *reader) findLaterFrame() (bool, error) {
	later := func(at Start) bool {
		return at.Journal == r.at.Journal && at.Segment >= r.saved.Segment && at.Record >= r.at.Record
	}
	for i := range r.files {
		for offset := int64(0); offset < r.files[i].size; offset += pageSize {
			found, err := r.load(&r.files[i], offset, later)
			if found || err != nil && !pebble.IsCorruptionError(err) { // a bad sector may be in an unused part
				return found, err
			}
		}
	}
	return false, nil
}

// load reads the frame that begins at offset into r.frame. It reports whether the frame is intact and accepted by the
// function wanted.
func (r *reader) load(f *file, offset int64, wanted func(Start) bool) (bool, error) {
	if offset+headerSize > f.size {
		return false, nil
	}
	if _, err := f.ReadAt(r.frame[:headerSize], offset); err != nil {
		return false, err
	}
	at, size := decodeHeader(r.frame[:headerSize])
	if !wanted(at) || size <= headerSize || offset+int64(size) > f.size {
		return false, nil
	}
	r.frame = slices.Grow(borrowed.Reuse(r.frame), size)[:size]
	if _, err := f.ReadAt(r.frame, offset); err != nil {
		return false, err
	}
	return isIntact(r.frame), nil
}

func (r *reader) errDamaged() error {
	return fmt.Errorf("the journal is damaged at byte %d of %s, before data that were synced", r.offset, r.dir.pathOf(r.at.Segment))
}
