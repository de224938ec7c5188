package instance

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/walle-log/walle/failover/wal"
	"github.com/walle-log/walle/internal/atomicfile"
)

// WAL is the directory pg_wal.
type WAL struct {
	dir  string
	size wal.SegmentSize
}

// WAL returns the instance's WAL.
func (in *Instance) WAL(size wal.SegmentSize) WAL { return WAL{in.path("pg_wal"), size} }

// Full reports whether the disk has less free space than two segments take.
func (w WAL) Full() bool {
	var disk syscall.Statfs_t
	return syscall.Statfs(w.dir, &disk) == nil && uint64(disk.Bavail)*uint64(disk.Bsize) < 2*uint64(w.size)
}

// Read returns WAL from one segment. The result ends at the requested end position or at the end of the segment,
// whichever comes first. Read fails with io.EOF if that WAL is missing.
func (w WAL) Read(h wal.History, from, to wal.Position) ([]byte, error) {
	data := make([]byte, min(to, w.size.RoundUp(from+1))-from)
	_, err := segments{w, h}.ReadAt(data, int64(from))
	return data, err
}

// segments reads the WAL of one history. A timeline's first segment begins with a copy of the parent timeline's
// segment.
type segments struct {
	WAL
	history wal.History
}

func (s segments) ReadAt(data []byte, offset int64) (int, error) {
	p := wal.Position(offset)
	name := s.size.File(s.history.At(s.size.RoundUp(p+1)-1), p)
	f, err := os.Open(filepath.Join(s.dir, name))
	if errors.Is(err, fs.ErrNotExist) {
		return 0, fmt.Errorf("segment %s is missing: %w", name, io.EOF)
	}
	if err != nil {
		return 0, err
	}
	defer f.Close()
	return f.ReadAt(data, int64(p-s.size.Start(p)))
}

// end finds the last intact record after a checkpoint. The newest timeline may have no such record, because its
// first segment was still being received, or the promotion did not get that far.
func (w WAL) end(checkpoint wal.Position) (wal.History, wal.Extent, error) {
	files, err := w.files()
	if err != nil {
		return nil, wal.Extent{}, err
	}
	var tried wal.Timeline
	for _, f := range slices.Backward(files) {
		if f.history || f.timeline == tried {
			continue
		}
		tried = f.timeline
		h, err := w.History(f.timeline)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, wal.Extent{}, err
		}
		if len(h) == 1 && f.timeline > 1 { // the number was skipped
			continue
		}
		if found, err := wal.Scan(segments{w, h}, w.size, checkpoint); err != nil || found.End > h.Last().Begin {
			return h, found, err
		}
	}
	return nil, wal.Extent{}, nil
}

type walFile struct {
	name     string
	timeline wal.Timeline
	history  bool // otherwise it is a segment
}

// files lists segments and history files by timeline.
func (w WAL) files() (files []walFile, err error) {
	all, err := os.ReadDir(w.dir)
	for _, entry := range all {
		f := walFile{name: entry.Name(), history: strings.HasSuffix(entry.Name(), ".history")}
		if _, err := fmt.Sscanf(f.name, "%8X", &f.timeline); err == nil && (f.history || len(f.name) == 24) {
			files = append(files, f)
		}
	}
	return files, err
}

// History reads the history of a timeline.
func (w WAL) History(t wal.Timeline) (wal.History, error) {
	file, err := os.ReadFile(filepath.Join(w.dir, t.HistoryFile()))
	if err != nil && t > 1 {
		return nil, err
	}
	return wal.ParseHistory(t, file)
}

// SetHistory writes the history files of all timelines up to last, and removes those of later timelines. PostgreSQL
// takes the first number without a history file for a new timeline, so a promotion then begins timeline last+1.
func (w WAL) SetHistory(h wal.History, last wal.Timeline) error {
	files, err := w.files()
	if err != nil {
		return err
	}
	for _, f := range files {
		if f.history && f.timeline > last {
			if err := os.Remove(filepath.Join(w.dir, f.name)); err != nil {
				return err
			}
		}
	}
	for t := wal.Timeline(2); t <= last; t++ {
		file := h.File(t)
		want, _ := wal.ParseHistory(t, file)
		if have, _ := w.History(t); slices.Equal(have, want) {
			continue
		}
		if err := atomicfile.Write(filepath.Join(w.dir, t.HistoryFile()), file, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// EraseAbandoned fills each ancestor timeline's last segment with zeros, from the position at which h leaves that
// timeline. pg_rewind keeps that file, and copies the next timeline's version of the segment only if the source still
// has it. Without that version, PostgreSQL falls back to the ancestor's file, and would replay the records that were
// just undone.
func (w WAL) EraseAbandoned(h wal.History) error {
	for i := 1; i < len(h); i++ {
		fork := h[i].Begin
		f, err := os.OpenFile(filepath.Join(w.dir, w.size.File(h[i-1].Timeline, fork)), os.O_WRONLY, 0)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		if err := errors.Join(f.Truncate(int64(fork-w.size.Start(fork))), f.Truncate(int64(w.size)), f.Sync(), f.Close()); err != nil {
			return err
		}
	}
	return nil
}

// EraseAfter zeroes the beginning of an incomplete record, which either follows the last whole record or begins
// the next segment. If the incomplete record reached the end of a segment, PostgreSQL would wait for the next
// segment, even on a new timeline.
func (w WAL) EraseAfter(t wal.Timeline, end wal.Position) error {
	for _, p := range []wal.Position{end, w.size.RoundUp(end)} {
		f, err := os.OpenFile(filepath.Join(w.dir, w.size.File(t, p)), os.O_WRONLY, 0)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		_, err = f.WriteAt(make([]byte, wal.PageSize-p%wal.PageSize), int64(p-w.size.Start(p)))
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
	}
	return nil
}
