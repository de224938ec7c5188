package budget

import (
	"runtime/debug"
	"sync"
)

// heapLimit is the limit of Go's runtime. The kernel charges the buffers of sockets to the process, and they have no
// share of their own. So they come out of that of the heap, and garbage is collected sooner while they are full.
type heapLimit struct {
	mu      sync.Mutex
	share   int64 // 0 before Enforce
	sockets int64
}

// heap belongs to the process, as the runtime does.
var heap heapLimit

// NoteSockets says that the sockets of a node hold more bytes, or fewer. Any goroutine may call it.
func NoteSockets(more int64) { heap.change(func() { heap.sockets += more }) }

func (h *heapLimit) change(edit func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	edit()
	if h.share > 0 {
		debug.SetMemoryLimit(max(h.share-h.sockets, h.share/2))
	}
}

// padding is never written to, so it uses no memory.
var padding []byte

// PadHeap sets a minimum of heap growth between two garbage collections. A program calls it first of all.
//
// A node's heap is small compared to the data that pass through it (memtables are not part of it). If a collection
// started whenever the heap has doubled, collections would take an eighth of the node's time. A higher GOGC would help,
// too, but it would multiply a heap that has grown because a disk is slow; the padding only adds to it.
func PadHeap() { padding = make([]byte, 64<<20) }

// Padding returns how many bytes of the heap are those of PadHeap.
func Padding() int64 { return int64(len(padding)) }
