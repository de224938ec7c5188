// Package prefetch asks the processor to load memory that is needed soon. Many such loads overlap, whereas code that
// follows pointers waits for one after the other.
//
// A prefetch is only a hint: it reads no value, cannot fault, and races with nothing. On processors other than amd64 it
// does nothing.
package prefetch

import "unsafe"

// Value prefetches *p. p may be nil.
func Value[T any](p *T) {
	if p != nil {
		lines(unsafe.Pointer(p), unsafe.Sizeof(*p))
	}
}

// End prefetches the last n elements of s, and the place of the next one.
func End[T any](s []T, n int) {
	s = s[max(0, len(s)-n):min(len(s)+1, cap(s))]
	if len(s) > 0 {
		lines(unsafe.Pointer(&s[0]), uintptr(len(s))*unsafe.Sizeof(s[0]))
	}
}
