package pgfront

import (
	"context"
	"slices"

	"github.com/walle-log/walle/pgfront/query"
	"github.com/walle-log/walle/pgfront/query/datum"
	"github.com/walle-log/walle/pgfront/query/relation"
	"github.com/walle-log/walle/replication"
)

// streamBatch is what streamRows need to turn the entries of a page into rows, many at a time.
type streamBatch struct {
	// off is set for a consumer, which must know exactly how far its reader has come, and for a tail, of which a node
	// may have thousands.
	off    bool
	header bool // the query uses entry_id, term or appended_at
	buffer relation.BatchBuffer
	data   [][]byte // of each row's entry
}

// Batch implements relation.Batched. It stays within the current page.
func (r *streamRows) Batch(_ context.Context, most int) (rows [][]query.Value) {
	most = min(most, relation.BatchRows(len(r.own)))
	for len(rows) == 0 && most > 0 && r.at < len(r.ahead) && !r.batch.off {
		end := min(r.at+most, len(r.ahead))
		var err error
		if rows, err = r.rowsOf(r.ahead[r.at:end]); err != nil {
			r.batch.off = true // Next returns the rows before the malformed entry, and then names it
			return nil
		}
		r.at = end
	}
	return rows
}

// rowsOf returns the rows of those entries that pass the prefilters.
func (r *streamRows) rowsOf(entries []replication.Entry) ([][]query.Value, error) {
	b := &r.batch
	rows, data := b.buffer.Rows(len(entries), len(r.own)), slices.Grow(b.data[:0], len(entries))
	for i := range entries {
		e, row := &entries[i], rows[len(data)]
		if r.prefilters != nil && !r.passes(e) {
			continue
		}
		if b.header {
			setHeader(row, e)
		}
		if r.bytes {
			row[dataColumn] = datum.Bytes(e.Data)
		}
		data = append(data, e.Data)
	}
	rows, b.data = rows[:len(data)], data
	if r.tested != nil {
		if err := r.tested.DecodeAll(data, rows, dataColumn); err != nil {
			return nil, err
		}
	}
	for i := range r.tests {
		rows, data = admitted(&r.tests[i], rows, data)
	}
	if r.others == nil {
		return rows, nil
	}
	return rows, r.others.DecodeAll(data, rows, dataColumn)
}

// admitted moves the rows that pass a test to the front, with their data, and returns them.
func admitted(test *relation.Prefilter, rows [][]query.Value, data [][]byte) ([][]query.Value, [][]byte) {
	n := 0
	for i, row := range rows {
		if test.Admits(row[test.Column]) {
			rows[n], rows[i], data[n] = row, rows[n], data[i]
			n++
		}
	}
	return rows[:n], data[:n]
}
