package archive

import (
	"context"
	"slices"
	"time"

	"github.com/walle-log/walle/archive/object"
)

// window is what one scan has read ahead. The cache keeps each part of the window until the scan has passed that part.
// Otherwise scans would push out each other's frames just before their use, and download them again and again.
//
// Half of the cache is for windows, in equal shares. The cache's mutex guards all windows.
type window struct {
	cache *cache
	held  []holding
	bytes int64     // the size of held
	moved time.Time // when the scan last read
}

type holding struct {
	*item
	entries object.Span
}

// idleWindow is the pause after which a scan loses its window. A cursor may stay open for days.
const idleWindow = 30 * time.Second

// move releases the parts that hold none of the entries that the scan has yet to read. The parameter left is the span
// of those entries.
func (w *window) move(left object.Span) {
	c := w.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	w.moved = time.Now()
	w.keepLocked(left)
	if !slices.Contains(c.windows, w) {
		c.windows = append(c.windows, w)
	}
	c.closeWindowsLocked(func(other *window) bool { return w.moved.Sub(other.moved) > idleWindow })
}

func (w *window) close() {
	w.cache.mu.Lock()
	defer w.cache.mu.Unlock()
	w.cache.closeWindowsLocked(func(other *window) bool { return other == w })
}

func (c *cache) closeWindowsLocked(which func(*window) bool) {
	c.windows = slices.DeleteFunc(c.windows, func(w *window) bool {
		if !which(w) {
			return false
		}
		w.keepLocked(object.Span{})
		w.moved = time.Time{}
		return true
	})
}

func (w *window) keepLocked(left object.Span) {
	w.held = slices.DeleteFunc(w.held, func(h holding) bool {
		if h.entries.Last >= left.First && h.entries.First <= left.Last {
			return false
		}
		w.bytes -= h.bytes
		w.cache.ahead -= h.bytes
		h.holders--
		return true
	})
}

// hold adds a part to the window, and begins to load it if necessary. It returns nil if there is no room for it.
func (w *window) hold(ctx context.Context, p part) *item {
	c := w.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, h := range w.held {
		if h.entries == p.entries && h.key == p.key {
			return h.item
		}
	}
	budget, closed := c.limit/2, w.moved.IsZero()
	if closed || c.loading >= aheadMax || c.ahead+p.bytes > budget || w.bytes+p.bytes > budget/int64(len(c.windows)) {
		return nil
	}
	it, _ := c.startLocked(ctx, p)
	w.held = append(w.held, holding{it, p.entries})
	w.bytes += it.bytes
	c.ahead += it.bytes
	it.holders++
	return it
}
