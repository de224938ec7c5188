package dispatch

import (
	"context"
	"encoding/binary"
	"math"
	"slices"
	"sort"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer/queue"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/replication"
)

// entryReader reads the entries of a stream as the queue of one consumer sees them.
type entryReader struct {
	engine  *engine.Engine
	stream  state.Desc
	options *state.Workers
}

// read calls visit for each committed entry in from..last, until visit returns false. It skips abandoned entries, which
// are archived entries that an operator has given up as lost.
func (r entryReader) read(ctx context.Context, from, last replication.EntryID, visit func(queue.Entry, *replication.Entry) bool) error {
	from, to := r.stream.Lost().FirstRun(from, last)
	if from > to {
		return nil
	}
	req := engine.ReadRequest{Stream: r.stream.ID, Config: r.stream.Config, From: from, To: to,
		NoData: !r.options.Ordered && !r.options.IsSelective()}
	scan := r.engine.ReadWithin(req, engine.Bounds{Commit: to})
	defer scan.Close()
	for scan.Next(ctx) {
		progress.Report(ctx) // once for each page
		if !visit(r.describe(scan.Entry()), scan.Entry()) {
			return nil
		}
		ahead := scan.Ahead()
		for i := range ahead {
			if !visit(r.describe(&ahead[i]), &ahead[i]) {
				return nil
			}
		}
		from += replication.EntryID(1 + len(ahead))
	}
	// If the scan ended early, fail, so that a Survey does not mistake that for the end of its range.
	if scan.Err() == nil && from <= to {
		return errRecovered(r.stream)
	}
	if err := r.readError(scan, from); err != nil {
		return err
	}
	return r.read(ctx, from, last, visit)
}

func errRecovered(stream state.Desc) error {
	return &engine.Error{Op: "read", Stream: stream.ID, Name: stream.Name, Kind: engine.KindNoQuorum,
		Detail: "The stream was recovered while its entries were read.", Hint: "Try again."}
}

// readError returns the error of a scan that was about to read entry next. The archive may take longer than readTimeout
// to report its failure, so a cancelled read of an archived entry is blamed on the archive.
func (r *entryReader) readError(scan engine.Scanner, next replication.EntryID) error {
	switch {
	case engine.KindOf(scan.Err()) != engine.KindCancelled:
		return scan.Err()
	case isArchived(&r.stream, next):
		return errArchiveSlow(r.stream.ID, next)
	}
	return &engine.Error{Op: "read", Stream: r.stream.ID, Kind: engine.KindCancelled, Entry: next, Err: scan.Err()}
}

// describe returns what the queue needs of an entry. Its Key is part of the entry's data.
func (r *entryReader) describe(stored *replication.Entry) queue.Entry {
	e := queue.Entry{ID: stored.ID}
	if f := r.options.Filter; f != nil {
		value := r.value(stored, f.Column)
		i := sort.Search(len(f.Values), func(i int) bool { return f.Values[i] >= string(value) })
		e.Excluded = value == nil || i == len(f.Values) || f.Values[i] != string(value)
		if e.Excluded && value != nil && hasAnyScale(&r.stream.Schema.Columns[f.Column-1]) {
			e.Excluded = !slices.ContainsFunc(f.Values, func(v string) bool { return sameNumber(v, string(value)) })
		}
	}
	switch {
	case e.Excluded:
	case r.options.Ordered:
		column, _ := r.stream.Schema.KeyIndex()
		e.Key, _ = row.Field(stored.Data, column) // as in the index, an entry that is no row has the empty key
	case r.options.Due != 0:
		e.Due = dueOf(r.value(stored, r.options.Due))
	}
	return e
}

// hasAnyScale reports whether a column is a plain numeric, which stores 19 and 19.0 differently. A filter's column can
// become a plain numeric when its type is widened.
func hasAnyScale(c *state.Column) bool {
	const numericOID = 1700
	return c.Type == numericOID && c.Typmod < 0
}

// sameNumber compares two stored numerics without their scales, which are the bytes 6 and 7.
func sameNumber(a, b string) bool {
	return len(a) == len(b) && len(a) >= 8 && a[:6] == b[:6] && a[8:] == b[8:]
}

// value returns the bytes of the column at a position, or nil for null.
func (r *entryReader) value(stored *replication.Entry, position int) []byte {
	schema := r.stream.Schema
	if schema == nil || position > len(schema.Columns) { // the stream is gone
		return nil
	}
	field, _ := row.Field(stored.Data, position-1)
	return schema.Columns[position-1].Value(field)
}

// dueOf converts a stored timestamptz, which counts µs since 2000, to a queue.Entry's Due.
func dueOf(value []byte) int64 {
	const year2000 = 946_684_800_000_000
	if len(value) != 8 {
		return 0
	}
	return max(0, min(int64(binary.BigEndian.Uint64(value)), math.MaxInt64-year2000)+year2000)
}
