package query

import (
	"slices"

	"github.com/walle-log/walle/query/datum"
)

// rowArena copies rows that are dropped together. Few large pieces of memory cost less than one for
// each value; but they are there as long as one row of them is.
type rowArena struct {
	values []Value // not used yet
	text   []byte  // used up to its length
	size   int     // of the last piece of text
}

// Pieces of memory grow from minArena to maxArena bytes. Longer texts have memory of their own.
const (
	minArena = 1 << 10
	maxArena = 64 << 10
)

func (a *rowArena) clone(row []Value) []Value {
	if len(a.values) < len(row) {
		a.size = min(max(2*a.size, minArena), maxArena)
		a.values = make([]Value, max(a.size/32, len(row)))
	}
	kept := a.values[:len(row):len(row)]
	a.values = a.values[len(row):]
	for i, v := range row {
		if n := len(v.Str()); n == 0 || n > maxArena/8 {
			kept[i] = v.Clone()
		} else {
			kept[i] = datum.Bytes(a.bytes(v.Bytes()))
		}
	}
	return kept
}

func (a *rowArena) bytes(b []byte) []byte {
	if cap(a.text)-len(a.text) < len(b) {
		a.text = make([]byte, 0, max(a.size, len(b)))
	}
	at := len(a.text)
	a.text = append(a.text, b...)
	return a.text[at:len(a.text):len(a.text)]
}

// slab hands out zero values from pieces of memory that grow, so that many cost few allocations.
type slab[T any] struct {
	free []T
	size int // of the last piece
}

func (s *slab[T]) take(n int) []T {
	if len(s.free) < n {
		s.size = max(min(2*s.size, 256), n)
		s.free = make([]T, s.size)
	}
	taken := s.free[:n:n]
	s.free = s.free[n:]
	return taken
}

// appendDoubling is append for a list that may get long. append would grow that by a quarter, and so copy it far more often.
func appendDoubling[T any](list []T, v T) []T {
	if len(list) == cap(list) {
		list = slices.Grow(list, len(list))
	}
	return append(list, v)
}
