package rpc

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/walle-log/walle/internal/codec"
)

// Format is a function that both encodes and decodes a T. If c decodes, *v is zero before the call, and the function
// sets it. If c encodes, the function must not change *v.
//
// A format that takes "the rest" has no length of its own, so it must come last in its request or answer. Decoded byte
// slices share the memory of the message.
type Format[T any] func(c *Coder, v *T)

// Coder is a request or an answer that is being encoded or decoded. It keeps the first error, so a Format need not
// check for one.
type Coder struct {
	decoding bool
	in       codec.Decoder // also keeps the error of an encoding
	out      []byte
}

// Decoding reports whether c decodes.
func (c *Coder) Decoding() bool { return c.decoding }

// Left returns how many bytes have not been decoded yet; 0 if c encodes.
func (c *Coder) Left() int { return len(c.in.Rest()) }

// Grow reserves space for n more bytes, if c encodes.
func (c *Coder) Grow(n int) {
	if !c.decoding {
		c.out = slices.Grow(c.out, n)
	}
}

// Fail records an error, unless err is nil or c has one already.
func (c *Coder) Fail(err error) {
	if err != nil {
		c.in.Fail(err)
	}
}

// coding holds both arguments of a Format, so that they take one heap allocation instead of two.
type coding[T any] struct {
	Coder
	value T
}

func (f Format[T]) encode(v T) ([]byte, error) {
	c := &coding[T]{value: v}
	f(&c.Coder, &c.value)
	return c.out, c.in.Err()
}

// decode fails if bytes are left over. With an error, the value is zero.
func (f Format[T]) decode(b []byte) (v T, err error) {
	c := &coding[T]{Coder: Coder{decoding: true, in: codec.NewDecoder(b)}}
	f(&c.Coder, &c.value)
	if err := c.in.Finish(); err != nil {
		return v, err
	}
	return c.value, nil
}

func (f Format[T]) recode(b []byte) (value any, encoded []byte, err error) {
	v, err := f.decode(b)
	if err != nil {
		return nil, nil, err
	}
	encoded, err = f.encode(v)
	return v, encoded, err
}

// None is the type of a request or an answer that says nothing. Its format is Empty.
type None struct{}

// Empty is the format of None. It encodes no bytes, and when decoding it skips the rest of the message.
func Empty(c *Coder, _ *None) { c.in.Next(c.Left()) }

// JSON is the format of a value as encoding/json writes it. It takes the rest of the message.
func JSON[T any](c *Coder, v *T) {
	if c.decoding {
		c.Fail(json.Unmarshal(c.in.Next(c.Left()), v))
		return
	}
	b, err := json.Marshal(*v)
	c.Fail(err)
	Bytes(c, &b)
}

// WordSize is the size of a Word, in bytes.
const WordSize = 8

// Word is a number of 8 bytes, big endian.
func Word[T ~uint64 | ~int64](c *Coder, v *T) {
	if !c.decoding {
		c.out = binary.BigEndian.AppendUint64(c.out, uint64(*v))
	} else if b := c.in.Next(WordSize); b != nil {
		*v = T(binary.BigEndian.Uint64(b))
	}
}

// Flag is a Word that is 1 for true, and 0 for false.
func Flag(c *Coder, v *bool) {
	var word uint64
	if *v {
		word = 1
	}
	Word(c, &word)
	if c.decoding {
		*v = word == 1
	}
}

// Fixed is a number, a bool, or a struct of those with only exported fields. The fields follow each other in their
// order, big endian and without padding; a bool has one byte. An int has no fixed size, and is an error.
func Fixed[T any](c *Coder, v *T) {
	if c.decoding {
		c.in.BigEndian(v)
		return
	}
	var err error
	c.out, err = binary.Append(c.out, binary.BigEndian, v)
	c.Fail(err)
}

// LittleEndian is a number of 8 bytes, little endian.
func LittleEndian(c *Coder, v *uint64) {
	if c.decoding {
		*v = c.in.Fixed64()
	} else {
		c.out = binary.LittleEndian.AppendUint64(c.out, *v)
	}
}

// Uvarint is a number as binary.AppendUvarint writes it.
func Uvarint[T ~uint64](c *Coder, v *T) {
	if c.decoding {
		*v = T(c.in.Uvarint())
	} else {
		c.out = binary.AppendUvarint(c.out, uint64(*v))
	}
}

// Bytes is the format of raw bytes, which take the rest of the message. If they are the whole message, the message
// shares the memory of *v.
func Bytes[T ~[]byte](c *Coder, v *T) {
	switch {
	case c.decoding:
		*v = c.in.Next(c.Left())
	case c.out == nil:
		c.out = slices.Clip(*v)
	default:
		c.out = append(c.out, *v...)
	}
}

// Text is the format of a string that takes the rest of the message.
func Text(c *Coder, v *string) {
	if c.decoding {
		*v = string(c.in.Next(c.Left()))
	} else {
		c.out = append(c.out, *v...)
	}
}

// Sized is a length of 4 bytes, big endian, and then that many bytes.
func Sized(c *Coder, v *[]byte) {
	if !c.decoding {
		c.out = append(binary.BigEndian.AppendUint32(c.out, uint32(len(*v))), *v...)
	} else if size := c.in.Next(4); size != nil {
		*v = c.in.Next(int(binary.BigEndian.Uint32(size)))
	}
}

// List returns the format of a list whose items follow each other directly. The list takes the rest of the message.
func List[T any](item Format[T]) Format[[]T] {
	return func(c *Coder, list *[]T) {
		for i := range *list { // empty if c decodes
			item(c, &(*list)[i])
		}
		for c.Left() > 0 {
			*list = append(*list, *new(T))
			item(c, &(*list)[len(*list)-1])
		}
	}
}

// Optional returns the format of a value that a message may omit at its end. The pointer is nil then.
func Optional[T any](value Format[T]) Format[*T] {
	return func(c *Coder, v **T) {
		if c.Left() > 0 {
			*v = new(T)
		}
		if *v != nil {
			value(c, *v)
		}
	}
}

// AtMost returns a format that refuses to decode more than limit bytes. It takes the rest.
func AtMost[T any](limit int, value Format[T]) Format[T] {
	return func(c *Coder, v *T) {
		if c.Left() > limit {
			c.Fail(fmt.Errorf("the limit is %d bytes", limit))
		}
		value(c, v)
	}
}

// Encoded returns the format of a value that has its own encoding, because it is also stored. It takes the rest.
func Encoded[T any](encode func(T) []byte, decode func([]byte) (T, error)) Format[T] {
	return func(c *Coder, v *T) {
		if !c.decoding {
			b := encode(*v)
			Bytes(c, &b)
			return
		}
		var err error
		*v, err = decode(c.in.Next(c.Left()))
		c.Fail(err)
	}
}
