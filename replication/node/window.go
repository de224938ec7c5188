package node

import (
	"container/heap"
	"context"
	"slices"
	"sync"
)

const (
	// groupOverhead and entryOverhead are the memory, in bytes, that a group and an entry
	// need besides their data.
	groupOverhead = 256
	entryOverhead = 128
	// A writer can always use 1/ownShare of the window, however much the other writers hold: 32 KiB of 16 MiB.
	ownShare = 512
	// Yielding (see window) never lowers a writer's limit below 1/leastShare of the window: 512 KiB of 16 MiB.
	leastShare = 32
	// The constant regain is how many bytes have to be committed before the writers get back one byte that they have
	// yielded.
	regain = 8
	// stuckWindows limits the bytes that writers without a majority may hold together, as a multiple of the window.
	stuckWindows = 4
)

// window limits the bytes that all writers of a node have in flight: appends on their way from
// the caller into the logs of a majority. When it is full, callers wait, and so do their
// clients.
//
// A writer may begin a group as long as it has fewer bytes in flight than the window has free. So a single writer can
// fill half of the window, and n busy writers get about 1/(n+1) each. The group itself may be larger than the free
// space. So the limit can be exceeded by one group, and by the small share that every writer may always have in
// flight. Without that share, one large group on a slow link would stop all other streams until it is committed.
//
// A writer whose stream has lost its majority is stuck. It keeps its entries for as long as its session lasts, and
// they may fill the window. So the bytes of stuck writers do not count against the other writers. They are still
// bounded: once they have reached stuckWindows, the next writer that gets stuck is shed. Its claim ends, which frees
// its entries.
//
// When the disk is the bottleneck, the bytes that a bulk writer has in flight only queue up there, ahead of the
// appends of other streams. So bulk writers yield. When a writer with nothing in flight makes a small append while
// writes queue for the disk, the limit for each writer is halved.
type window struct {
	limit     int64
	congested func() bool // reports whether writes queue for the disk

	mu      sync.Mutex // guards the rest, and every inFlight
	held    int64      // sum over all writers
	stuck   int64      // the part of held that belongs to stuck writers
	yielded int64      // how far below limit each writer has to stay
	waiting byHeld     // writers that callers wait for
}

// inFlight is a writer's part of the window.
type inFlight struct {
	held int64
	// The field stuck mirrors replication.Writer.Stuck. Only the shard's owner changes it, so the owner may read it
	// without the mutex.
	stuck bool
	next  int64         // the size of the last group that asked for room
	room  chan struct{} // closed when there is room; nil while no caller waits
	at    int           // index in waiting, while room is not nil
}

// sizeOfGroup is the space that a group needs in the window.
func sizeOfGroup(payloads [][]byte) int64 {
	size := int64(groupOverhead + len(payloads)*entryOverhead)
	for _, p := range payloads {
		size += int64(len(p))
	}
	return size
}

// acquire takes the given number of bytes from the window for f, if there is room.
func (w *window) acquire(f *inFlight, size int64) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	f.next = size
	if !w.fitsLocked(f) {
		return false
	}
	if f.held == 0 && size <= w.limit/ownShare {
		w.yieldLocked()
	}
	w.addLocked(f, size)
	return true
}

func (w *window) addLocked(f *inFlight, size int64) {
	f.held += size
	w.held += size
	if f.stuck {
		w.stuck += size
	}
}

// setStuck records whether the writer of f is stuck, and reports whether it has to be shed.
func (w *window) setStuck(f *inFlight, stuck bool) (shed bool) {
	if f.stuck == stuck {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	held := f.held
	shed = stuck && w.stuck >= stuckWindows*w.limit && held > w.limit/ownShare
	w.addLocked(f, -held)
	f.stuck = stuck
	w.addLocked(f, held)
	w.offerLocked(f)
	return shed
}

func (w *window) isStuck(f *inFlight) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return f.stuck
}

func (w *window) yieldLocked() {
	if least := w.limit / leastShare; w.held > least && w.congested() {
		w.yielded = w.limit - max(least, min(w.held, w.limit-w.yielded)/2)
	}
}

// release gives the given number of f's bytes back to the window.
func (w *window) release(f *inFlight, size int64) {
	if size == 0 {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.addLocked(f, -size)
	w.yielded = max(0, w.yielded-size/regain)
	w.offerLocked(f)
}

// offerLocked wakes the callers that have room after a change of f.
func (w *window) offerLocked(f *inFlight) {
	if f.room != nil {
		heap.Fix(&w.waiting, f.at)
	}
	if f.room != nil && w.fitsLocked(f) {
		w.wakeLocked(f)
	}
	for len(w.waiting) > 0 && w.fitsLocked(w.waiting[0]) {
		w.wakeLocked(w.waiting[0])
	}
}

func (w *window) wakeLocked(f *inFlight) {
	heap.Remove(&w.waiting, f.at)
	close(f.room)
	f.room = nil
}

// await waits until there is room for f. Another caller may take that room first. It returns early when ctx ends or
// the channel over is closed.
func (w *window) await(ctx context.Context, f *inFlight, over <-chan struct{}) {
	w.mu.Lock()
	if w.fitsLocked(f) {
		w.mu.Unlock()
		return
	}
	if f.room == nil {
		f.room = make(chan struct{})
		heap.Push(&w.waiting, f)
	}
	room := f.room
	w.mu.Unlock()
	select {
	case <-room:
	case <-over:
	case <-ctx.Done():
	}
}

// fitsLocked reports whether f may begin a group.
func (w *window) fitsLocked(f *inFlight) bool {
	held := w.held
	if !f.stuck { // stuck writers get no room at the expense of the others
		held -= w.stuck
	}
	return f.held < w.limit-max(held, w.yielded) || (f.next > 0 && f.held+f.next <= w.limit/ownShare)
}

func (w *window) inUse() int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.held
}

// byHeld is a heap of the waiting writers. The writer with the fewest bytes in flight comes first, because if there
// is no room for it, there is none for the others. A stuck writer at the top may be an exception. But the writers
// behind it have bytes in flight, and releasing those bytes wakes them.
type byHeld []*inFlight

// Len, Less, Swap, Push and Pop implement heap.Interface.
func (h byHeld) Len() int           { return len(h) }
func (h byHeld) Less(i, j int) bool { return h[i].held < h[j].held }
func (h byHeld) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].at, h[j].at = i, j
}
func (h *byHeld) Push(x any) {
	f := x.(*inFlight)
	f.at = len(*h)
	*h = append(*h, f)
}
func (h *byHeld) Pop() any {
	last := len(*h) - 1
	f := (*h)[last]
	*h = slices.Delete(*h, last, last+1)
	return f
}
