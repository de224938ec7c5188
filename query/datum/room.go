package datum

import "strings"

// Room is the memory that a node has for values. Package memory implements it.
type Room interface {
	// Check is for a value that grows in small steps, and has reached the given size. It returns an error if the value
	// must not grow further.
	Check(bytes int64) error
	// Reserve sets memory aside for a value that is about to be allocated, until Release is called with the same size.
	Reserve(bytes int64) error
	Release(bytes int64)
}

const (
	// SmallValue is the size below which a value is built without asking for memory.
	SmallValue = 1 << 10
	// reserveStep is how many bytes of larger values a Codec builds between two reservations.
	reserveStep = 256 << 10
)

// Build calls the function build if the node has memory for it. The parameter bytes estimates how much that function
// allocates.
func (c *Codec) Build(bytes int64, build func() (Value, error)) (Value, error) {
	if bytes < SmallValue || c == nil || c.Room == nil {
		return build()
	}
	c.unreserved += bytes
	if c.unreserved < reserveStep {
		return build()
	}
	c.unreserved = 0
	if err := c.Room.Reserve(bytes); err != nil {
		return Null, err
	}
	defer c.Room.Release(bytes)
	return build()
}

// BuildText is Build for a text of a known length, which must not exceed MaxText.
func (c *Codec) BuildText(length int64, build func() string) (Value, error) {
	if length > MaxText {
		return Null, ErrTooLong()
	}
	return c.Build(length, func() (Value, error) { return String(build()), nil })
}

// TextBuilder builds a text whose length is not known in advance. Once the text would exceed MaxText or the node's
// memory, the builder has an error and ignores further writes.
type TextBuilder struct {
	Codec *Codec // nil reserves no memory
	text  strings.Builder
	err   error
}

// Add appends s.
func (b *TextBuilder) Add(s string) {
	if b.Grow(len(s)) {
		b.text.WriteString(s)
	}
}

// Repeat appends s count times.
func (b *TextBuilder) Repeat(s string, count int) {
	if count <= 0 || !b.Grow(len(s)*count) {
		return
	}
	start, end := b.text.Len(), b.text.Len()+len(s)*count
	b.text.WriteString(s)
	for b.text.Len() < end {
		done := b.text.String()[start:]
		b.text.WriteString(done[:min(len(done), end-b.text.Len())])
	}
}

// Grow makes room for n more bytes, and reports whether it has succeeded.
func (b *TextBuilder) Grow(n int) bool {
	if b.err == nil {
		b.err = CheckLength(b.text.Len() + n)
	}
	if b.err == nil && b.text.Len()+n > b.text.Cap() {
		_, b.err = b.Codec.Build(int64(2*b.text.Cap()+n), func() (Value, error) {
			b.text.Grow(n)
			return Null, nil
		})
	}
	return b.err == nil
}

// Err returns the reason why the text is incomplete, or nil.
func (b *TextBuilder) Err() error { return b.err }

// Value returns the text.
func (b *TextBuilder) Value() (Value, error) { return String(b.text.String()), b.err }
