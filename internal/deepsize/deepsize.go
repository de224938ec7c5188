// Package deepsize measures the memory that a value holds, such as a query plan. It uses reflection, so a new kind of
// plan node is counted without any code for it. It does not see into closures.
//
// To test it: go test ./internal/deepsize
package deepsize

import (
	"reflect"
	"unsafe"
)

// Rules say which memory belongs to a value.
type Rules struct {
	// Owns reports whether a named struct type belongs to the value. Other struct types are not inspected, so it
	// is safe if other goroutines are changing them.
	Owns func(reflect.Type) bool
	// Opaque has a function for each type that reflection cannot measure. The function gets the address of a value,
	// and returns how many bytes the value refers to.
	Opaque map[reflect.Type]func(unsafe.Pointer) int64
}

// Of returns about how many bytes can be reached from a pointer.
func (r *Rules) Of(pointer any) int64 {
	w := walker{Rules: r, seen: make(map[unsafe.Pointer]bool)}
	return w.behind(reflect.ValueOf(pointer))
}

type walker struct {
	*Rules
	seen map[unsafe.Pointer]bool
}

func (w *walker) isForeign(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && t.Name() != "" && !w.Owns(t)
}

// visit reports whether v refers to memory that has not been counted yet.
func (w *walker) visit(v reflect.Value) bool {
	at := v.UnsafePointer()
	if at == nil || w.seen[at] {
		return false
	}
	w.seen[at] = true
	return true
}

func (w *walker) whole(v reflect.Value) int64 { return int64(v.Type().Size()) + w.behind(v) }

// behind returns the size of the memory that v refers to, not counting v itself.
func (w *walker) behind(v reflect.Value) (bytes int64) {
	switch kind := v.Kind(); {
	case kind == reflect.String:
		return int64(v.Len())
	case kind == reflect.Interface && !v.IsNil():
		return w.whole(v.Elem())
	case kind == reflect.Pointer && !w.isForeign(v.Type().Elem()) && w.visit(v):
		return w.whole(v.Elem())
	case kind == reflect.Slice && w.visit(v):
		return int64(v.Cap())*int64(v.Type().Elem().Size()) + w.elements(v)
	case kind == reflect.Array:
		return w.elements(v)
	case kind == reflect.Struct:
		return w.fields(v)
	case kind == reflect.Map && w.visit(v):
		for key, value := range v.Seq2() {
			bytes += w.whole(key) + w.whole(value)
		}
	}
	return bytes
}

func (w *walker) elements(v reflect.Value) (bytes int64) {
	if isNumber := v.Type().Elem().Kind() <= reflect.Complex128; isNumber {
		return 0
	}
	for i := range v.Len() {
		bytes += w.behind(v.Index(i))
	}
	return bytes
}

func (w *walker) fields(v reflect.Value) (bytes int64) {
	if measure := w.Opaque[v.Type()]; measure != nil && v.CanAddr() {
		return measure(v.Addr().UnsafePointer())
	}
	if w.isForeign(v.Type()) {
		return 0
	}
	for i := range v.NumField() {
		bytes += w.behind(v.Field(i))
	}
	return bytes
}
