package sequencer

import (
	"reflect"
	"sync"
)

// spares lends slices to the sequencers and pipes of all streams. If each sequencer and pipe reused a slice of its
// own, each of thousands of streams would keep the largest slice that it has ever needed. The garbage collector frees
// the spare slices that stay unused.
type spares[T any] struct{ pool sync.Pool }

var (
	spareJobs    spares[job]
	spareParsed  spares[parsed]
	spareChanges spares[change]
)

// take returns an empty slice, which may be nil.
func (s *spares[T]) take() []T {
	if list, ok := s.pool.Get().(*[]T); ok {
		return *list
	}
	return nil
}

// put clears a slice and keeps it for reuse. It drops a very large slice, which small batches would otherwise keep
// alive for ever.
func (s *spares[T]) put(list []T) {
	if bytes := uintptr(cap(list)) * reflect.TypeFor[T]().Size(); bytes > 0 && bytes <= 4<<20 {
		clear(list)
		s.pool.Put(new(list[:0]))
	}
}
