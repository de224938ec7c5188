package node

import (
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/replication"
)

// headroom slows down background reads while many appends arrive and the processors are nearly fully used. The type
// pressure is not enough for that, because it reacts only once syncs are slow, and by then appends have already
// queued up.
type headroom struct {
	load func() float64 // see Config.Load

	// The current window, owned by the goroutine that applies writes.
	since         replication.Time
	writes, bytes int

	rate  atomic.Int64 // bytes a second that the last window allows each reader
	until atomic.Int64 // when rate expires

	quietAt atomic.Int64 // when Node.Appending turns false
}

const (
	headroomWindow = 100 * time.Millisecond
	// fullLoad is the share of processor time above which background reads slow down.
	fullLoad = 0.6
	// When the node does manyWrites writes a second, a reader may read leastReadRate bytes a second. When the node
	// does a tenth as many writes, a reader may read ten times as much.
	manyWrites    = 5000
	leastReadRate = 32 << 20
	// A reader may always read at catchUp times the rate of the appends, so that it reaches the end of the log.
	catchUp = 3
)

// wrote counts a batch that was written.
func (h *headroom) wrote(now replication.Time, writes, bytes int) {
	h.writes, h.bytes = h.writes+writes, h.bytes+bytes
	window := now.Sub(h.since)
	if window < headroomWindow {
		return
	}
	seconds := min(window, time.Second).Seconds()
	fewer := max(1, manyWrites*seconds/float64(h.writes))
	h.rate.Store(int64(max(leastReadRate*fewer, catchUp*float64(h.bytes)/seconds)))
	h.until.Store(int64(now.Add(3 * headroomWindow)))
	h.since, h.writes, h.bytes = now, 0, 0
}

// quietAfter is how long after its last entry a node still counts as appending.
const quietAfter = time.Second

// Appending reports whether the node has stored entries within the last quietAfter.
func (n *Node) Appending() bool { return int64(n.config.Clock.Now()) < n.disk.headroom.quietAt.Load() }

// appended notes a write with entries.
func (h *headroom) appended(now replication.Time) { h.quietAt.Store(int64(now.Add(quietAfter))) }

// pause returns how long a background reader should pause after reading the given number of bytes.
func (h *headroom) pause(now replication.Time, bytes int) time.Duration {
	rate := h.rate.Load()
	if rate == 0 || int64(now) > h.until.Load() {
		return 0
	}
	pause := time.Duration(bytes) * time.Second / time.Duration(rate)
	if pause < time.Millisecond || h.load() < fullLoad { // a timer cannot wait less than a millisecond
		return 0
	}
	return min(pause, maxPause)
}
