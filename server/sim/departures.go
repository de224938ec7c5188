package sim

import (
	"bytes"
	"cmp"
	"slices"
	"sync"
	"time"
)

// departures puts all messages that are sent at one instant into a fixed order. Go runs the goroutines of an instant
// in a random order. If each message simply drew the link's next delay, that random order would change the rest of the
// run.
type departures struct {
	mu      sync.Mutex // guards waiting
	waiting map[time.Time][]departure
}

// departure is a frame, a call, a reply or a message of a pipe.
type departure struct {
	from, to *host
	// kind and content order the departure among the others on its link. Equal departures may leave in any order.
	kind    string
	content []byte
	leave   func()
}

// These gaps separate consecutive events. They all differ, so that events of two kinds seldom fall on the same
// instant.
const (
	departAfter   = 1 * time.Nanosecond   // from the instant of sending
	nextInsertGap = 13 * time.Nanosecond  // between two inserts of a client that does not wait for answers
	nextSyncGap   = 37 * time.Nanosecond  // between the ends of two syncs of a disk
	nextFrameGap  = 101 * time.Nanosecond // between two arrivals on a link that keeps their order
)

// add calls d.leave when the present instant is over.
func (all *departures) add(d departure) {
	all.mu.Lock()
	defer all.mu.Unlock()
	now := time.Now()
	if all.waiting[now] == nil {
		time.AfterFunc(departAfter, func() { all.leave(now) })
	}
	all.waiting[now] = append(all.waiting[now], d)
}

func (all *departures) leave(sent time.Time) {
	all.mu.Lock()
	due := all.waiting[sent]
	delete(all.waiting, sent)
	all.mu.Unlock()
	slices.SortStableFunc(due, func(a, b departure) int {
		return cmp.Or(cmp.Compare(a.kind, b.kind), a.from.index-b.from.index, a.to.index-b.to.index, bytes.Compare(a.content, b.content))
	})
	for _, d := range due {
		d.leave()
	}
}
