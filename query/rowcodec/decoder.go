package rowcodec

import (
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/borrowed"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/query/datum"
)

// Decoder reads some columns of a stream's rows. One goroutine at a time uses it.
type Decoder struct {
	bytes   bool // the stream has no declared columns
	used    []usedColumn
	reader  datum.StoredReader
	scratch [][]byte // of DecodeAll
	widened []byte   // scratch space for one column; reusable, since decoded integers and numerics do not point into it
}

type usedColumn struct {
	index    int
	skip     int // the fields between the previous used column and this one
	typ      datum.OID
	added    *state.Column // the column, if ADD COLUMN has given it a tag; otherwise nil
	narrowed *state.Column // the column, if its stored values must be widened (see isNarrowed); otherwise nil
}

// NewDecoder returns a decoder for the columns that are marked in the slice used. That slice is indexed like the
// result of Columns, and nil means all columns.
func NewDecoder(schema *state.Schema, used []bool) *Decoder {
	d := new(Decoder)
	d.Reset(schema, used)
	return d
}

// Reset makes d equal to a new decoder. Afterwards d refers to none of the values that it has decoded.
func (d *Decoder) Reset(schema *state.Schema, used []bool) {
	*d = Decoder{bytes: schema == nil, used: d.used[:0]}
	if schema == nil {
		return
	}
	next := 0
	for index, i := range visible(schema) {
		if used != nil && !used[index] {
			continue
		}
		c := &schema.Columns[i]
		u := usedColumn{index: index, skip: i - next, typ: datum.OID(c.Type)}
		if c.Tag != 0 {
			u.added = c
		}
		if isNarrowed(c) {
			u.narrowed = c
		}
		d.used, next = append(d.used, u), i+1
	}
}

// Decoder is NewDecoder for this stream.
func (l *Layout) Decoder(used []bool) *Decoder { return NewDecoder(l.schema, used) }

// Decode sets the decoder's columns in values, which has a place for every column. Values may point into data.
func (d *Decoder) Decode(data []byte, values []datum.Value) (err error) {
	if d.bytes {
		values[0] = datum.Bytes(data)
	}
	for i := range d.used {
		u := &d.used[i]
		var field []byte
		if field, data, err = row.CutAt(data, u.skip); err != nil {
			return err
		}
		if u.added != nil {
			field = u.added.Value(field)
		}
		if u.narrowed != nil && field != nil {
			d.widened = appendWidened(borrowed.Reuse(d.widened), u.narrowed, field)
			field = d.widened
		}
		if field == nil {
			values[u.index] = datum.Null
		} else if values[u.index], err = d.reader.Read(u.typ, field); err != nil {
			return err
		}
	}
	return nil
}

// DecodeAll is like Decode for many entries of a stream with declared columns. The parameter first is the index in
// each row at which it stores the first value. It decodes one column at a time, so after an error the rows are
// incomplete.
func (d *Decoder) DecodeAll(entries [][]byte, rows [][]datum.Value, first int) error {
	n := len(entries)
	d.scratch = slices.Grow(d.scratch[:0], 2*n)
	fields, rests := d.scratch[:n], d.scratch[n:2*n]
	for _, u := range d.used {
		if err := row.CutEach(entries, u.skip, fields, rests); err != nil {
			return err
		}
		entries = rests
		if u.added != nil {
			for i := range fields {
				fields[i] = u.added.Value(fields[i])
			}
		}
		if u.narrowed != nil {
			d.widenAll(u.narrowed, fields)
		}
		if err := d.reader.ReadColumn(u.typ, fields, rows, first+u.index); err != nil {
			return err
		}
	}
	return nil
}

func (d *Decoder) widenAll(c *state.Column, fields [][]byte) {
	buf := borrowed.Reuse(d.widened)
	for i, field := range fields {
		if start := len(buf); len(field) > 0 {
			buf = appendWidened(buf, c, field)
			fields[i] = buf[start:]
		}
	}
	d.widened = buf
}

// Exceeds reports whether an entry was evidently written under a later version of the schema: it has more fields, a
// larger integer, or a null that the schema forbids.
func Exceeds(schema *state.Schema, data []byte) bool {
	if schema == nil {
		return false
	}
	for i := range schema.Columns {
		field, rest, err := row.Cut(data)
		if err != nil {
			return false
		}
		c := &schema.Columns[i]
		if value, size := c.Value(field), integerSize(c); value == nil && c.NotNull || size > 0 && len(value) > size {
			return true
		}
		data = rest
	}
	return len(data) > 0
}

// HasMoreFields reports whether the data of an entry has a field for a column that was added after those of a schema.
func HasMoreFields(schema *state.Schema, data []byte) bool {
	if schema == nil {
		return false
	}
	for range schema.Columns {
		var err error
		if _, data, err = row.Cut(data); err != nil {
			return false
		}
	}
	return len(data) > 0
}
