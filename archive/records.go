package archive

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/walle-log/walle/archive/timeline"
	"github.com/walle-log/walle/replication"
)

// recordFile is a record, or the note that a stream was dropped. Its name is shown on the left, and its shorter name on
// timeline 0 on the right:
//
//	REVISION-SUM.TIMELINE.json    REVISION-SUM.json
//	REVISION-dropped.TIMELINE     dropped
type recordFile struct {
	name     string
	timeline timeline.ID
	revision uint64
	sum      string // the checksum, or droppedName
	marked   bool   // a file of release 0.4 says that a clone may have written the record
}

const droppedName = "dropped"

func newRecordFile(id timeline.ID, revision uint64, sum string) recordFile {
	f := recordFile{name: fmt.Sprintf("%020d-%s", revision, sum), timeline: id, revision: revision, sum: sum}
	if id != 0 {
		f.name += "." + id.String()
	}
	if !f.isDrop() {
		f.name += ".json"
	} else if id == 0 {
		f.name = droppedName
	}
	return f
}

func parseRecordFile(name string) (_ recordFile, ok bool) {
	digits, rest, _ := strings.Cut(strings.TrimSuffix(name, ".json"), "-")
	sum, suffix, _ := strings.Cut(rest, ".")
	revision, _ := strconv.ParseUint(digits, 10, 64) // the comparison below finds errors
	id, _ := timeline.ParseID(suffix)
	f := newRecordFile(id, revision, cmp.Or(sum, droppedName))
	return f, f.name == name
}

func (f recordFile) isDrop() bool { return f.sum == droppedName }

// Records is the list of one stream's records, on all timelines.
type Records struct {
	Folder Folder
	files  []recordFile // in the order of their names
}

func (l *Records) add(name string) {
	if file, ok := parseRecordFile(name); ok {
		l.files = append(l.files, file)
	} else if n := len(l.files); n > 0 && name == l.files[n-1].name+unconfirmedSuffix {
		l.files[n-1].marked = true
	}
}

// Records lists the records of the stream.
func (f Folder) Records(ctx context.Context) (Records, error) {
	sizes, err := f.listAll(ctx, f.records())
	l := Records{Folder: f}
	for _, name := range slices.Sorted(maps.Keys(sizes)) {
		l.add(name)
	}
	return l, err
}

// allRecords lists the records of all streams.
func (r Root) allRecords(ctx context.Context) (map[replication.StreamID]Records, error) {
	sizes, err := r.listAll(ctx, r.Cluster+"/records/")
	all := make(map[replication.StreamID]Records)
	for _, path := range slices.Sorted(maps.Keys(sizes)) {
		folder, name, _ := strings.Cut(path, "/")
		if id, err := strconv.ParseUint(folder, 10, 64); err == nil {
			l := all[replication.StreamID(id)]
			l.Folder = r.Folder(replication.StreamID(id))
			l.add(name)
			all[l.Folder.Stream] = l
		}
	}
	return all, err
}

// IsEmpty reports whether no timeline has a record.
func (l Records) IsEmpty() bool {
	return !slices.ContainsFunc(l.files, func(f recordFile) bool { return !f.isDrop() })
}

// RemoveAll deletes all records, and then the notes of the drop.
func (l Records) RemoveAll(ctx context.Context) error {
	if err := l.Folder.removeRecords(ctx, l.files, func(f recordFile) bool { return !f.isDrop() }); err != nil {
		return err
	}
	return l.Folder.removeRecords(ctx, l.files, recordFile.isDrop)
}

func (f Folder) removeRecords(ctx context.Context, files []recordFile, needless func(recordFile) bool) error {
	for _, file := range files {
		if !needless(file) {
			continue
		}
		err := f.Store.Remove(ctx, f.records()+file.name)
		if err == nil && file.marked {
			err = f.Store.Remove(ctx, f.records()+file.name+unconfirmedSuffix)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// History is the records of a stream on one line.
type History struct {
	folder Folder
	line   timeline.Line
	files  []recordFile // the oldest first
}

// On picks the records of a line.
func (l Records) On(line timeline.Line) History {
	files := slices.DeleteFunc(slices.Clone(l.files), func(f recordFile) bool { return !line.Includes(f.timeline, f.revision) })
	slices.SortStableFunc(files, func(a, b recordFile) int { return cmp.Compare(line.Rank(a.timeline), line.Rank(b.timeline)) })
	return History{l.Folder, line, files}
}

// Dropped reports whether the stream was dropped. A recovery may undo a drop, and then writes a record of the
// stream on a later timeline.
func (h History) Dropped() bool {
	return slices.ContainsFunc(h.files, func(f recordFile) bool { return f.isDrop() && f.timeline == h.files[len(h.files)-1].timeline })
}

func (h History) newest() (_ recordFile, ok bool) {
	for _, file := range slices.Backward(h.files) {
		if !file.isDrop() {
			return file, true
		}
	}
	return recordFile{}, false
}

// Newest reads the last record; ok is false if there is none.
func (h History) Newest(ctx context.Context) (r Record, ok bool, err error) {
	if file, listed := h.newest(); listed {
		r, err = h.folder.getRecord(ctx, file)
		return r, err == nil, err
	}
	return r, false, nil
}

// Unconfirmed reports whether a clone may have written the newest record.
func (h History) Unconfirmed() bool {
	file, _ := h.newest()
	return h.isUnconfirmed(file)
}

func (h History) isUnconfirmed(f recordFile) bool {
	return !h.line.IsConfirmed(f.timeline) && (f.timeline != 0 || f.marked)
}

// confirmed returns the history without the unconfirmed records.
func (h History) confirmed() History {
	h.files = slices.DeleteFunc(slices.Clone(h.files), h.isUnconfirmed)
	return h
}

// RemoveBefore deletes the records of the current timeline that are older than revision. It deletes the records of
// ancestor timelines only if ofAncestors is set, because other clusters may need them (T2).
func (h History) RemoveBefore(ctx context.Context, revision uint64, ofAncestors bool) error {
	return h.folder.removeRecords(ctx, h.files, func(f recordFile) bool {
		if f.timeline != h.line.Last() {
			return ofAncestors
		}
		return f.revision < revision && !f.isDrop()
	})
}
