// Package idle lets the garbage collector take buffers that are not in use.
//
// Thousands of sessions must not each keep the largest buffer that they have ever needed, and a busy session must not
// allocate its buffer again and again. A sync.Pool would meet both needs, but would pass one role's data to the
// session of another role.
//
// It has no tests of its own. To test it: go test ./pgfront/...
package idle

import "weak"

// Buffer holds a value until the next collection of garbage. The zero value is empty. One goroutine at a time uses it.
type Buffer[T any] struct{ held weak.Pointer[T] }

// Put moves *value into b, and leaves the zero value in its place.
func (b *Buffer[T]) Put(value *T) {
	var zero T
	b.held, *value = weak.Make(new(*value)), zero
}

// Take moves the value back, if b still has it.
func (b *Buffer[T]) Take(value *T) {
	if held := b.held.Value(); held != nil {
		*value = *held
	}
	*b = Buffer[T]{}
}
