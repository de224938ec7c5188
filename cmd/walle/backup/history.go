package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/walle-log/walle/archive/place"
	"github.com/walle-log/walle/cmd/walle/backup/ahead"
)

const (
	// formatName is the file that says which format a backup has. In format 1 it is the only record.
	formatName    = "backup.json"
	recordsPrefix = "records/"
	recordSuffix  = ".json.zst"
	recordTime    = "20060102T150405.000000Z"
)

// history is the records of a place, as they were when it was opened.
type history struct {
	place   *ahead.Place
	records []recordName // the oldest first
	format1 *record      // the record in backup.json, if the backup has format 1; its number is 0
	marked  bool         // backup.json has the present format
}

// recordName identifies a record. Records are ordered by number, since a clock can go back. Two concurrent runs choose
// the same number, but their times differ, so they do not overwrite each other.
type recordName struct {
	number int
	began  time.Time
	size   int64 // the size of the record's file, if the file was listed
}

func (n recordName) String() string {
	return fmt.Sprintf("%s%08d-%s%s", recordsPrefix, n.number, n.began.UTC().Format(recordTime), recordSuffix)
}

func (n recordName) compare(o recordName) int { return strings.Compare(n.String(), o.String()) }

// listRecords lists the records of a backup. It ignores files with other names.
func listRecords(ctx context.Context, p place.Place) (names []recordName, err error) {
	files, err := p.List(ctx, recordsPrefix)
	for _, f := range files {
		base := strings.TrimSuffix(strings.TrimPrefix(f.Name, recordsPrefix), recordSuffix)
		number, began, _ := strings.Cut(base, "-")
		n := recordName{size: f.Size}
		n.number, _ = strconv.Atoi(number)
		n.began, _ = time.Parse(recordTime, began)
		if n.String() == f.Name {
			names = append(names, n)
		}
	}
	return names, err
}

// openHistory lists the records of a place. There may be none.
func openHistory(ctx context.Context, p place.Place) (*history, error) {
	h := &history{place: &ahead.Place{Place: p}}
	// Read backup.json before listing the records, because a concurrent run copies the record of format 1 before it
	// replaces that file.
	data, err := p.Get(ctx, formatName)
	if err == nil {
		h.format1, err = unseal(formatName, data)
		h.marked = err == nil && h.format1 == nil
	}
	var listErr error
	h.records, listErr = listRecords(ctx, p)
	if listErr == nil && h.marked && h.records == nil { // a listing can miss both a new record and the one that it replaces
		h.records, listErr = listRecords(ctx, p)
	}
	if listErr != nil {
		return nil, listErr
	}
	dispensable := errors.Is(err, fs.ErrNotExist) || errors.Is(err, errDamaged) && len(h.records) > 0
	if err != nil && !dispensable {
		return nil, fmt.Errorf("%s: %w", p, err)
	}
	if h.format1 != nil {
		h.insert(recordName{began: h.format1.Began})
	}
	return h, nil
}

func (h *history) insert(n recordName) {
	if i, found := slices.BinarySearchFunc(h.records, n, recordName.compare); !found {
		h.records = slices.Insert(h.records, i, n)
	}
}

// at returns the index of the latest record that began at or before t, or -1 if there is none. It examines all
// records, so that one from a clock that was far behind does not hide earlier records.
func (h *history) at(t time.Time) int {
	best := -1
	for i, n := range h.records {
		if !n.began.Truncate(time.Microsecond).After(t) && (best < 0 || !n.began.Before(h.records[best].began)) {
			best = i
		}
	}
	return best
}

// expect prefetches records until done is called. The caller must read them in the order of names.
func (h *history) expect(names []recordName) (done func()) {
	var files []place.File
	for _, n := range names {
		if !h.isFormat1(n) {
			files = append(files, place.File{Name: n.String(), Size: n.size})
		}
	}
	return h.place.Expect(files)
}

// expectBackward is like expect, for the record at the given index and then all earlier records.
func (h *history) expectBackward(from int) (done func()) {
	names := slices.Clone(h.records[:from+1])
	slices.Reverse(names)
	return h.expect(names)
}

// backward yields the record at the given index, and then all earlier records. It skips damaged records.
func (h *history) backward(ctx context.Context, from int) iter.Seq2[*record, error] {
	return func(yield func(*record, error) bool) {
		defer h.expectBackward(from)()
		for i := from; i >= 0; i-- {
			if r, err := h.read(ctx, i); !errors.Is(err, errDamaged) && !yield(r, err) {
				return
			}
		}
	}
}

// isFormat1 reports whether a record is the one in backup.json.
func (h *history) isFormat1(n recordName) bool {
	return h.format1 != nil && n.compare(recordName{began: h.format1.Began}) == 0
}

// read returns the record at index i.
func (h *history) read(ctx context.Context, i int) (*record, error) {
	n := h.records[i]
	if h.isFormat1(n) {
		return h.format1, nil
	}
	data, err := h.place.Get(ctx, n.String())
	if err != nil {
		return nil, err
	}
	zip, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
	if err != nil {
		return nil, err
	}
	defer zip.Close()
	if data, err = zip.DecodeAll(data, nil); err != nil {
		return nil, fmt.Errorf("%s %w: %w", n, errDamaged, err)
	}
	return unseal(n.String(), data)
}

// newest returns the newest record that is not damaged; nil if there is none.
func (h *history) newest(ctx context.Context, warn func(string)) (*record, error) {
	for i := range slices.Backward(h.records) {
		r, err := h.read(ctx, i)
		if !errors.Is(err, errDamaged) {
			return r, err
		}
		warn(err.Error())
	}
	return nil, nil
}

// add writes a record. It first upgrades a backup of format 1 to the current format, so that older programs refuse the
// backup.
func (h *history) add(ctx context.Context, r *record) error {
	if h.format1 != nil {
		if err := h.write(ctx, recordName{began: h.format1.Began}, h.format1); err != nil {
			return err
		}
	}
	if !h.marked {
		if err := h.place.Put(ctx, formatName, fmt.Appendf(nil, "{\"Format\":%d}\n", formatVersion)); err != nil {
			return err
		}
		h.format1, h.marked = nil, true
	}
	n := recordName{number: 1, began: r.Began}
	if len(h.records) > 0 {
		n.number += h.records[len(h.records)-1].number
	}
	return h.write(ctx, n, r)
}

func (h *history) write(ctx context.Context, n recordName, r *record) error {
	data, err := seal(r)
	if err != nil {
		return err
	}
	zip, err := newCompressor()
	if err == nil {
		err = h.place.Put(ctx, n.String(), zip.EncodeAll(data, nil))
	}
	if err == nil {
		h.insert(n)
	}
	return err
}

// checkAlone returns an error if another run has added a record since h was opened, or if the store does not list the
// newest record.
//
// Correctness depends on this check and not on the place's lock, since locks in object stores are unreliable. Each run
// writes its record before it looks for other records. So of two overlapping runs, at most one sees no other record,
// and only that run reports success and prunes.
func (h *history) checkAlone(ctx context.Context) error {
	now, err := listRecords(ctx, h.place)
	if err != nil {
		return err
	}
	for _, n := range now {
		if _, known := slices.BinarySearchFunc(h.records, n, recordName.compare); !known {
			return fmt.Errorf("another backup has written to %s at the same time. Run the command again", h.place)
		}
	}
	if own := h.records[len(h.records)-1]; len(now) == 0 || now[len(now)-1].compare(own) != 0 {
		return fmt.Errorf("%s does not list %s, which was just written. Run the command again", h.place, own)
	}
	return nil
}
