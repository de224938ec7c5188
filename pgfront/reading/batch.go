package reading

import (
	"context"
	"slices"
	"sync"

	"github.com/walle-log/walle/pgfront/wire"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/query/rowcodec"
	"github.com/walle-log/walle/replication"
)

// entryDecoder turns entries into rows, and drops those that fail a prefilter. It does not use the session, so it can
// run on another goroutine. It is not safe for concurrent use.
type entryDecoder struct {
	columns    []bool               // as in relation.ScanSpec
	width      int                  // the number of columns in a row
	header     bool                 // the query uses entry_id, term or appended_at
	bytes      bool                 // the query uses the column data of a stream of bytes
	prefilters []relation.Prefilter // on the entry itself

	// Declared columns are decoded in two steps. First the decoder in the field tested decodes the columns that the
	// tests need. Then, for the rows that pass, the decoder in the field others decodes the remaining columns that the
	// query uses. Either decoder is nil if it has no columns to decode.
	tests          []relation.Prefilter
	tested, others *rowcodec.Decoder
	pooled         *decoderParts // holds the memory of the fields tests, tested and others; nil for a stream of bytes

	buffer relation.BatchBuffer
	data   [][]byte // the data of each row's entry
}

// decoderParts is the memory of an entryDecoder, which is pooled for reuse by later scans.
type decoderParts struct {
	tested, others rowcodec.Decoder
	tests          [2]relation.Prefilter
}

var decoderPool = sync.Pool{New: func() any { return new(decoderParts) }}

// recycle returns the decoders to the pool. Values that they have already decoded remain valid.
func (r *entryDecoder) recycle() {
	if p := r.pooled; p != nil {
		p.tested.Reset(nil, nil)
		p.others.Reset(nil, nil)
		clear(p.tests[:])
		decoderPool.Put(p)
	}
	*r = entryDecoder{}
}

// decoderOf resets d to decode the used columns, and returns it. It returns nil if no column is used.
func (r *Stream) decoderOf(d *rowcodec.Decoder, used []bool) *rowcodec.Decoder {
	if !slices.Contains(used, true) {
		return nil
	}
	d.Reset(r.desc.Schema, used)
	return d
}

func (r *Stream) newEntryDecoder(columns []bool, prefilters []relation.Prefilter) entryDecoder {
	d := entryDecoder{columns: columns, width: len(r.rel.Columns)}
	d.header = columns == nil || slices.Contains(columns[:DataColumn], true)
	if r.desc.Schema == nil {
		d.bytes, d.prefilters = columns == nil || columns[DataColumn], prefilters
		return d
	}
	d.pooled = decoderPool.Get().(*decoderParts)
	d.tests = d.pooled.tests[:0]
	tested, others := make([]bool, d.width), make([]bool, d.width)
	for _, p := range prefilters {
		tested[p.Column] = true
		if p.Column < DataColumn {
			d.prefilters = append(d.prefilters, p)
		} else {
			d.tests = append(d.tests, p)
		}
	}
	for i := range others {
		others[i] = !tested[i] && (columns == nil || columns[i])
	}
	d.tested, d.others = r.decoderOf(&d.pooled.tested, tested[DataColumn:]), r.decoderOf(&d.pooled.others, others[DataColumn:])
	return d
}

// Batch implements relation.Batched. It stays within the current page.
func (r *streamRows) Batch(_ context.Context, most int) (rows [][]query.Value) {
	most = min(most, relation.BatchRows(r.width))
	small := len(r.ahead)
	// Leave out a large entry, which the batch's buffers would keep in memory.
	if small > 0 && len(r.ahead[small-1].Data) > wire.ShortMax {
		small--
	}
	for len(rows) == 0 && most > 0 && r.at < small && !r.single {
		end := min(r.at+most, small)
		var err error
		if rows, err = r.rowsOf(r.ahead[r.at:end]); err != nil {
			r.single = true // Next returns the rows before the malformed entry, and then reports it
			return nil
		}
		r.at = end
	}
	return rows
}

// rowsOf returns the rows of those entries that pass the prefilters.
func (r *entryDecoder) rowsOf(entries []replication.Entry) ([][]query.Value, error) {
	rows, data := r.buffer.Rows(len(entries), r.width), slices.Grow(r.data[:0], len(entries))
	for i := range entries {
		e, row := &entries[i], rows[len(data)]
		if r.prefilters != nil && !r.passes(e) {
			continue
		}
		if r.header {
			SetHeader(row, e)
		} else {
			row[EntryColumn] = datum.Int(int64(e.ID))
		}
		if r.bytes {
			row[DataColumn] = datum.Bytes(e.Data)
		}
		data = append(data, e.Data)
	}
	rows, r.data = rows[:len(data)], data
	if r.tested != nil {
		if err := r.tested.DecodeAll(data, rows, DataColumn); err != nil {
			return nil, err
		}
	}
	for i := range r.tests {
		rows, data = admitted(&r.tests[i], rows, data)
	}
	if r.others == nil {
		return rows, nil
	}
	return rows, r.others.DecodeAll(data, rows, DataColumn)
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
