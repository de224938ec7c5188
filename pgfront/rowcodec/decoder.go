package rowcodec

import (
	"encoding/binary"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/pgfront/query/datum"
)

// Decoder reads some columns of a stream's rows. One goroutine at a time uses it.
type Decoder struct {
	bytes   bool // the stream has no declared columns
	used    []usedColumn
	reader  datum.StoredReader
	scratch [][]byte // of DecodeAll
}

type usedColumn struct {
	index int
	skip  int // the fields between the previous used column and this one
	typ   datum.OID
	added *state.Column // nil unless it has a tag
}

// NewDecoder returns a decoder of the columns that are true in used; nil means all.
func NewDecoder(schema *state.Schema, used []bool) *Decoder {
	if schema == nil {
		return &Decoder{bytes: true}
	}
	d, next := &Decoder{}, 0
	for i := range schema.Columns {
		if used != nil && !used[i] {
			continue
		}
		c := &schema.Columns[i]
		u := usedColumn{index: i, skip: i - next, typ: datum.OID(c.Type)}
		if c.Tag != 0 {
			u.added = c
		}
		d.used, next = append(d.used, u), i+1
	}
	return d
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
			field = addedValue(u.added, field)
		}
		if field == nil {
			values[u.index] = datum.Null
		} else if values[u.index], err = d.reader.Read(u.typ, field); err != nil {
			return err
		}
	}
	return nil
}

// DecodeAll is Decode for many entries of a stream with declared columns, which begin at index first of each row. It
// decodes one column at a time. After an error, the rows are incomplete.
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
				fields[i] = addedValue(u.added, fields[i])
			}
		}
		if err := d.reader.ReadColumn(u.typ, fields, rows, first+u.index); err != nil {
			return err
		}
	}
	return nil
}

// Exceeds reports whether the data of an entry has fields beyond the columns of a schema.
func Exceeds(schema *state.Schema, data []byte) bool {
	if schema == nil {
		return false
	}
	_, rest, _ := row.CutAt(data, len(schema.Columns)-1)
	return len(rest) > 0
}

// addedValue returns the bytes of the value that a field has for an added column, nil for null.
func addedValue(c *state.Column, field []byte) []byte {
	switch {
	case len(field) < tagSize || binary.BigEndian.Uint32(field) != c.Tag:
		return c.Default
	case len(field) == tagSize:
		return nil
	}
	return field[tagSize+1:]
}
