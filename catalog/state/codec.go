package state

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/walle-log/walle/internal/codec"
)

// ErrMalformed means that bytes are not in a format of the catalog.
var ErrMalformed = errors.New("malformed catalog bytes")

// coder either writes fields or reads them. A format is one function that passes each field's address to a coder, so
// both directions always agree. Reading expects the destination to be a zero value. Writing must not store through
// those addresses, because goroutines share what a Snapshot holds.
type coder struct {
	as      ClusterVersion // the version whose format the bytes have
	reading bool
	in      codec.Decoder
	out     []byte
}

// encode runs a format function in the writing direction, and returns the bytes.
func encode(as ClusterVersion, format func(*coder)) []byte {
	c := &coder{as: as}
	format(c)
	return c.out
}

// decode runs a format function in the reading direction. It fails unless that consumes all of buf.
func decode(as ClusterVersion, buf []byte, format func(*coder)) error {
	c := &coder{as: as, reading: true, in: codec.NewDecoder(buf)}
	format(c)
	if c.in.Finish() != nil {
		return ErrMalformed
	}
	return nil
}

// store sets a field while c is reading, and does nothing while c is writing. It is for a field that is encoded
// through a temporary value.
func store[T any](c *coder, field *T, v T) {
	if c.reading {
		*field = v
	}
}

// require makes decoding fail if the given condition is false.
func (c *coder) require(ok bool) {
	if !ok {
		c.in.Fail(ErrMalformed)
	}
}

func uvarint[T ~int | ~int64 | ~uint8 | ~uint16 | ~uint32 | ~uint64](c *coder, v *T) {
	if c.reading {
		*v = T(c.in.Uvarint())
	} else {
		c.out = binary.AppendUvarint(c.out, uint64(*v))
	}
}

// fixed64 reads or writes v as eight bytes, little endian.
func fixed64[T ~int64 | ~uint64](c *coder, v *T) {
	if c.reading {
		*v = T(c.in.Fixed64())
	} else {
		c.out = binary.LittleEndian.AppendUint64(c.out, uint64(*v))
	}
}

func fixed8[T ~uint8 | ~uint32](c *coder, v *T) {
	if c.reading {
		*v = T(c.in.Byte())
	} else {
		c.out = append(c.out, byte(*v))
	}
}

// flag writes v as 1 or 0, and returns v. If c is reading, flag ignores v and returns the value that it has read.
func (c *coder) flag(v bool) bool {
	var b byte
	if v {
		b = 1
	}
	fixed8(c, &b)
	return b == 1
}

func (c *coder) bool(v *bool) { store(c, v, c.flag(*v)) }

// string reads or writes a string: its length as a uvarint, followed by its bytes.
func (c *coder) string(s *string) {
	if c.reading {
		*s = string(c.in.Bytes())
	} else {
		c.out = append(binary.AppendUvarint(c.out, uint64(len(*s))), *s...)
	}
}

// time reads or writes a time as a uvarint, in µs since 1970.
func (c *coder) time(t *time.Time) {
	micros := t.UnixMicro()
	uvarint(c, &micros)
	store(c, t, time.UnixMicro(micros).UTC())
}

// repeated reads or writes a list: its length as a uvarint, followed by its items. Each item takes at least size
// bytes, which bounds what a damaged length can allocate. Reading an empty list leaves *list unchanged.
func repeated[List ~[]T, T any](c *coder, list *List, size int, item func(*T)) {
	if !c.reading {
		c.out = binary.AppendUvarint(c.out, uint64(len(*list)))
	} else if n := c.in.Count(size); n > 0 {
		*list = make(List, n)
	}
	for i := range *list {
		item(&(*list)[i])
	}
}

// optional reads or writes a pointer: a flag, followed by the value unless the pointer is nil.
func optional[T any](c *coder, v **T, format func(*T)) {
	if !c.flag(*v != nil) {
		return
	}
	if c.reading {
		*v = new(T)
	}
	format(*v)
}

func (c *coder) strings(list *[]string) { repeated(c, list, 1, c.string) }
