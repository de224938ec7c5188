package client

import (
	"context"
	"errors"
	"slices"
	"sync"
)

// feedBytes is how much of the newest entries a feed keeps. A follower that falls further behind reads pages.
const feedBytes = 8 << 20

// errLeftFeed sends a follower back to reading pages, where it also learns whether it can go on at all.
var errLeftFeed = errors.New("the feed does not continue the follower's position")

// feed buffers the newest entries of a stream, which one connection reads on behalf of many followers. The feed
// never waits for a follower. Each follower only keeps its own position in the buffer.
type feed struct {
	schema schema
	stop   context.CancelFunc
	users  int // guarded by followers.mu

	mu      sync.Mutex
	base    Position // the position just before recent
	recent  []Entry
	bytes   int
	waiting map[filter]*wakeup
	err     error // why the feed has ended
}

// wakeup is the next event for all followers that wait with one filter.
type wakeup struct {
	done    chan struct{}
	quietTo Position // no entry up to here has passed the filter; set before done is closed
	waiters int
}

func newFeed(s schema, base Position, stop context.CancelFunc) *feed {
	return &feed{schema: s, base: base, stop: stop, waiting: make(map[filter]*wakeup)}
}

// add takes the next result of the connection, and reports whether the feed goes on.
func (f *feed) add(e Entry, err error) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if errors.Is(err, ErrTrimmed) || errors.Is(err, ErrDiverged) || hasCode(err, codeLost) || (err == nil && !f.schema.fits(e)) {
		err = errLeftFeed // some followers may be ahead of the feed, and able to go on
	}
	if err != nil || f.err != nil {
		f.end(err)
		return false
	}
	f.wake(everyEntry)
	f.wake(f.schema.filterOf(e))
	f.recent, f.bytes = append(f.recent, e), f.bytes+e.size()
	for f.bytes > feedBytes && len(f.recent) > 1 {
		f.base, f.bytes = f.recent[0].Position, f.bytes-f.recent[0].size()
		f.recent[0], f.recent = Entry{}, f.recent[1:]
	}
	return true
}

func (f *feed) hasEnded() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.err != nil
}

// next waits for the first entry that follows the position *at and passes the filter. It also advances *at over the
// entries that do not pass, even if it then returns an error. Otherwise a trim could overtake the follower of a key
// that rarely has entries.
func (f *feed) next(ctx context.Context, at *Position, wanted filter) (Entry, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for ctx.Err() == nil {
		passed := int(at.Entry - f.base.Entry)
		if passed < 0 {
			return Entry{}, errLeftFeed
		}
		if passed <= len(f.recent) {
			if term := f.positionAfter(passed).Term; term != at.Term && term != 0 && at.Term != 0 {
				f.end(errLeftFeed) // either the feed or the follower is from before a recovery
				return Entry{}, errLeftFeed
			}
			for _, e := range f.recent[passed:] {
				*at = e.Position
				if wanted == everyEntry || wanted == f.schema.filterOf(e) {
					e.Data = slices.Clone(e.Data)
					return e, nil
				}
			}
		}
		if f.err != nil {
			return Entry{}, f.err
		}
		if passed > len(f.recent) { // the follower is ahead; its term is compared once the feed has caught up
			f.await(ctx, everyEntry)
		} else if quietTo := f.await(ctx, wanted); quietTo.Entry > at.Entry {
			*at = quietTo
		}
	}
	return Entry{}, context.Cause(ctx)
}

// The caller of the methods below must hold mu.

func (f *feed) positionAfter(entries int) Position {
	if entries == 0 {
		return f.base
	}
	return f.recent[entries-1].Position
}

// await releases mu until an entry passes the filter, or the feed ends. If ctx ends first, the result is zero.
func (f *feed) await(ctx context.Context, wanted filter) (quietTo Position) {
	w := f.waiting[wanted]
	if w == nil {
		w = &wakeup{done: make(chan struct{})}
		f.waiting[wanted] = w
	}
	w.waiters++
	f.mu.Unlock()
	select {
	case <-w.done:
	case <-ctx.Done():
	}
	f.mu.Lock()
	w.waiters--
	if w.waiters == 0 && f.waiting[wanted] == w {
		delete(f.waiting, wanted)
	}
	return w.quietTo
}

func (f *feed) wake(wanted filter) {
	if w := f.waiting[wanted]; w != nil {
		w.quietTo = f.positionAfter(len(f.recent))
		close(w.done)
		delete(f.waiting, wanted)
	}
}

func (f *feed) end(err error) {
	if f.err != nil {
		return
	}
	f.err = err
	f.stop()
	for wanted := range f.waiting {
		f.wake(wanted)
	}
}
