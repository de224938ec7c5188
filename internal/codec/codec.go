// Package codec reads fields from bytes that may be truncated or damaged, such as a message of another node. Each
// format is defined, and written, by the package that owns it.
//
// To test it: go test ./internal/codec
package codec

import (
	"encoding/binary"
	"errors"
	"fmt"
)

var errShort = errors.New("ends too early")

// Decoder reads fields from the front of some bytes. After the first error no bytes are left and all fields are zero,
// so a caller needs to check only once, at the end. The slices that it returns are part of its bytes.
type Decoder struct {
	rest []byte
	err  error
}

// NewDecoder returns a decoder of b.
func NewDecoder(b []byte) Decoder { return Decoder{rest: b} }

// Rest returns the bytes that are left, without reading them.
func (d *Decoder) Rest() []byte { return d.rest }

// More reports whether bytes are left.
func (d *Decoder) More() bool { return len(d.rest) > 0 }

// Err returns the first error.
func (d *Decoder) Err() error { return d.err }

// Fail records an error, unless there is one already.
func (d *Decoder) Fail(err error) {
	if d.err == nil {
		d.err = err
	}
	d.rest = nil
}

// Finish returns the first error. Unread bytes count as an error.
func (d *Decoder) Finish() error {
	if d.More() {
		d.Fail(fmt.Errorf("%d bytes too many", len(d.rest)))
	}
	return d.err
}

// Next reads n bytes; nil if fewer are left.
func (d *Decoder) Next(n int) []byte {
	if n < 0 || n > len(d.rest) {
		d.Fail(errShort)
		return nil
	}
	b := d.rest[:n:n]
	d.rest = d.rest[n:]
	return b
}

// Byte reads one byte.
func (d *Decoder) Byte() byte {
	if b := d.Next(1); b != nil {
		return b[0]
	}
	return 0
}

// Fixed64 reads eight bytes, little endian.
func (d *Decoder) Fixed64() uint64 {
	if b := d.Next(8); b != nil {
		return binary.LittleEndian.Uint64(b)
	}
	return 0
}

// BigEndian reads into v, which points to a number or a struct of fixed size. After an error v is unchanged.
func (d *Decoder) BigEndian(v any) {
	n, err := binary.Decode(d.rest, binary.BigEndian, v)
	if err != nil {
		d.Fail(err)
		return
	}
	d.rest = d.rest[n:]
}

// Uvarint reads what binary.AppendUvarint has written.
func (d *Decoder) Uvarint() uint64 {
	v, n := binary.Uvarint(d.rest)
	if n <= 0 {
		d.Fail(errShort)
		return 0
	}
	d.rest = d.rest[n:]
	return v
}

// Varint reads what binary.AppendVarint has written.
func (d *Decoder) Varint() int64 {
	v := d.Uvarint()
	return int64(v>>1) ^ -int64(v&1)
}

// Count reads a uvarint: the length of a list whose items take at least size bytes each. It refuses a length that the
// remaining bytes cannot hold, so it is safe to allocate that many items.
func (d *Decoder) Count(size int) int {
	n := d.Uvarint()
	if n > uint64(len(d.rest)/size) {
		d.Fail(fmt.Errorf("count %d of %d bytes each, %d bytes left", n, size, len(d.rest)))
		return 0
	}
	return int(n)
}

// Bytes reads a uvarint, and then that many bytes.
func (d *Decoder) Bytes() []byte { return d.Next(d.Count(1)) }
