package query

import (
	"slices"

	"github.com/walle-log/walle/query/datum"
)

// rowArena holds copies of rows that are all dropped at the same time. It allocates a few large blocks, which is
// cheaper than one allocation for each value. In return, a single live row keeps its whole block in memory.
type rowArena struct {
	values []Value // the unused rest of the current block of values
	text   []byte  // the current block of text; its length is the part in use
	size   int     // the size of the last block of text
}

// Blocks grow from minArena to maxArena bytes. A longer text gets its own allocation.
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

// slab hands out zero values of T. It takes them from blocks of growing size, so that many values need few
// allocations.
type slab[T any] struct {
	free []T
	size int // the size of the last block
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

// appendDoubling is like append, but doubles the capacity. The built-in append grows a long slice by only a quarter,
// and so copies it far more often.
func appendDoubling[T any](list []T, v T) []T {
	if len(list) == cap(list) {
		list = slices.Grow(list, len(list))
	}
	return append(list, v)
}
