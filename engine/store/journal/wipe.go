package journal

import (
	"errors"

	"github.com/walle-log/walle/engine/store/directio"
)

// Wipe overwrites with zeros everything that the journal's files hold when the Wipe begins. The files keep their
// size.
//
// A Wipe works in small steps, between which the Writer may rotate. Whatever the Writer puts into a part that is
// already wiped is newer than the Wipe, so no part has to be wiped twice.
type Wipe struct {
	dir        Dir
	size, done [files]int64
	zeros      []byte
}

// NewWipe begins a Wipe.
func (d Dir) NewWipe() (*Wipe, error) {
	w := &Wipe{dir: d, zeros: directio.Aligned(make([]byte, maxGrowth))}
	for i := range uint64(files) {
		info, err := d.FS.Stat(d.pathOf(i))
		if err != nil {
			return nil, err
		}
		w.size[i] = int64(padded(int(info.Size()))) // a crash may have left a part of a page
	}
	return w, nil
}

// Left returns how many bytes have yet to be overwritten.
func (w *Wipe) Left() uint64 { return uint64(w.size[0] - w.done[0] + w.size[1] - w.done[1]) }

// Step overwrites the next part of the idle file, and syncs it. saved must be the Start of the current segment, and
// the Writer must not rotate during the call (J7). If the result wiped is false, the idle file is fully overwritten,
// and the caller has to make a checkpoint so that the other file becomes idle.
func (w *Wipe) Step(saved Start) (wiped bool, err error) {
	idle := (saved.Segment + 1) % files
	n := min(int64(len(w.zeros)), w.size[idle]-w.done[idle])
	if n == 0 {
		return false, nil
	}
	f, err := w.dir.openForWrite(idle)
	if err != nil {
		return false, err
	}
	_, err = f.WriteAt(w.zeros[:n], w.done[idle])
	if err := errors.Join(err, f.SyncData(), f.Close()); err != nil {
		return false, err
	}
	w.done[idle] += n
	return true, nil
}
