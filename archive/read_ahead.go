package archive

import (
	"context"
	"iter"
	"slices"

	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/replication/node"
)

// aheadMax is how many frames a scan reads ahead. With 30 ms for a request, that is enough for 500 MB/s.
const aheadMax = 32

// readAhead begins to load the next frames of run, and the index of one more object. A scan gets twice as many with
// each page, so a short read fetches nothing in vain.
func (r reader) readAhead(ctx context.Context, m object.Manifest, run node.ScanRequest, pages int) {
	if pages < 2 {
		return
	}
	frames := min(aheadMax, int64(1)<<min(pages, 8), r.cache.limit/4/object.FrameBytes)
	for _, n := range inOrder(m.Within(object.Span{First: run.From, Last: run.To}), run.Descending) {
		if r.cache.isBusy() {
			return
		}
		r.startIndex(ctx, n)
		if frames <= 0 {
			return
		}
		x, loaded := r.cache.peek(r.key(n, theIndex)).(*object.Index)
		if !loaded {
			frames -= n.Frames
			continue
		}
		for i := range inOrder(x.Frames, run.Descending) {
			if has := x.Span(i); frames > 0 && has.Last >= run.From && has.First <= run.To {
				r.startFrame(ctx, n, x, i)
				frames--
			}
		}
	}
}

func inOrder[T any](list []T, descending bool) iter.Seq2[int, T] {
	if descending {
		return slices.Backward(list)
	}
	return slices.All(list)
}
