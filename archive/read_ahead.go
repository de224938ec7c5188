package archive

import (
	"context"
	"sort"

	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// aheadMax is how many frames a scan reads ahead. With frames of 512 KiB and 100 ms for a request, that is enough for
// 300 MB/s.
const aheadMax = 64

// lookahead starts to load what a scan will need next. A frame can be requested only once its index has arrived, and
// the index only once its page has arrived, so the scan calls advance whenever one of those arrives.
type lookahead struct {
	window  *window
	stream  *Stream
	outline object.Manifest
	run     engine.ArchiveRun
	frames  int // how many frames to read ahead
}

// advance adds parts to the window until the window is full. It returns the first page or index that is still on its
// way, or nil.
func (a *lookahead) advance(ctx context.Context) (pending *item) {
	id, more := a.run.Start(), true
	for frames := a.frames; more && frames > 0; {
		p, it, needed := a.deepest(ctx, id)
		if it == nil {
			break
		}
		if needed > 0 && pending == nil {
			pending = it
		}
		if a.run.Only != nil {
			needed = 1
		}
		frames -= max(needed, 1)
		id, more = a.after(p.entries)
	}
	return pending
}

// deepest adds the page, the index and the frame of entry id to the window, as far as each can be requested yet,
// and returns the last part that it added. If that part is a page or an index, frames estimates how many frames it
// leads to. The item is nil if the window is full, or after a failure, which the scan will see when it reaches the
// entry.
func (a *lookahead) deepest(ctx context.Context, id replication.EntryID) (p part, it *item, frames int) {
	for names := a.outline; ; {
		i, ok := names.Find(id)
		if !ok {
			return p, nil, 0
		}
		n := names[i]
		if n.IsPage() {
			p, frames = a.stream.pagePart(n), aheadMax
		} else {
			p, frames = a.stream.indexPart(n), int(n.Frames)
		}
		if it = a.window.hold(ctx, p); it == nil || !it.isReady() {
			return p, it, frames
		}
		if it.err != nil {
			return p, nil, 0
		}
		if x, ok := it.value.(*object.Index); ok {
			p = a.stream.framePart(n, x, x.Find(id))
			return p, a.window.hold(ctx, p), 0
		}
		names = it.value.(object.Manifest)
	}
}

// after returns the first entry that the scan wants beyond the span passed, in the scan's direction.
func (a *lookahead) after(passed object.Span) (id replication.EntryID, ok bool) {
	switch run := &a.run; {
	case run.Only != nil:
		i := sort.Search(len(run.Only), func(i int) bool {
			if run.Descending {
				return run.Only[i] < passed.First
			}
			return run.Only[i] > passed.Last
		})
		return run.Only[min(i, len(run.Only)-1)], i < len(run.Only)
	case run.Descending:
		return passed.First - 1, passed.First > run.From
	default:
		return passed.Last + 1, passed.Last < run.To
	}
}
