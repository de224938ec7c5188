// Package row is the format in which an entry holds the values of a stream's columns. It knows nothing of types: a
// field is some bytes, or null.
//
//	row     | field | field | …          in the order of the columns; nulls at the end are left out
//	field   | 0 |                        null
//	        | length + 1 | bytes |       the length is a uvarint
//
// The same fields always make the same bytes, however many columns the stream has by then. So rows are compared,
// and their checksums are computed, as for any other entry.
//
// To test it: go test ./internal/row
package row

import (
	"encoding/binary"
	"errors"
)

// ErrMalformed means that some bytes are not a row.
var ErrMalformed = errors.New("malformed row")

// Builder appends one row to a buffer.
type Builder struct {
	buf   []byte
	nulls int // pending nulls, which are written only if another field follows
}

// NewBuilder starts a row at the end of buf.
func NewBuilder(buf []byte) Builder { return Builder{buf: buf} }

// Add adds a field. nil is null.
func (b *Builder) Add(field []byte) {
	if field == nil {
		b.nulls++
		return
	}
	for ; b.nulls > 0; b.nulls-- {
		b.buf = append(b.buf, 0)
	}
	b.buf = append(binary.AppendUvarint(b.buf, uint64(len(field))+1), field...)
}

// Bytes returns the buffer with the row at its end.
func (b *Builder) Bytes() []byte { return b.buf }

// Cut returns the first field of a row, nil for null, and the fields after it. Both are parts of row. The first
// field of an empty row is null.
func Cut(row []byte) (field, rest []byte, err error) {
	if len(row) == 0 {
		return nil, nil, nil
	}
	size, start := uint64(row[0]), 1
	if size >= 0x80 {
		if size, start = binary.Uvarint(row); start <= 0 || row[start-1] == 0 {
			return nil, nil, ErrMalformed
		}
	}
	row = row[start:]
	switch {
	case size == 0 && len(row) > 0:
		return nil, row, nil
	case size == 0 || size-1 > uint64(len(row)):
		return nil, nil, ErrMalformed
	}
	return row[: size-1 : size-1], row[size-1:], nil
}

// CutAt is Cut for the field after the first n.
func CutAt(row []byte, n int) (field, rest []byte, err error) {
	for ; len(row) > 0; n-- {
		size := int(row[0]) // if the length takes one byte, the size of the field including that byte
		if size == 0 || size >= 0x80 || size > len(row) {
			if field, row, err = Cut(row); n == 0 || err != nil {
				return field, row, err
			}
		} else if n == 0 {
			return row[1:size:size], row[size:], nil
		} else {
			row = row[size:]
		}
	}
	return nil, nil, nil
}

// CutEach is CutAt for many rows. It stores the results in fields and rests; rests may be rows itself.
func CutEach(rows [][]byte, n int, fields, rests [][]byte) (err error) {
	for i, row := range rows {
		start, end, left := 0, 0, n
		for ; left >= 0 && end < len(row) && int8(row[end]) > 0; left-- { // not null, and its length is one byte
			start, end = end+1, end+int(row[end])
		}
		if left < 0 && end <= len(row) {
			fields[i], rests[i] = row[start:end:end], row[end:]
		} else if fields[i], rests[i], err = CutAt(row, n); err != nil {
			return err
		}
	}
	return nil
}

// Field returns field n of a row, counted from 0; nil if it is null.
func Field(row []byte, n int) (field []byte, err error) {
	field, _, err = CutAt(row, n)
	return field, err
}
