package budget

import (
	"runtime/debug"
	"sync"
)

// heapLimit maintains the memory limit of Go's runtime. The kernel charges socket buffers to the process, but they
// have no share of their own. They are therefore subtracted from the heap's share, so that garbage is collected sooner
// while the buffers are full.
type heapLimit struct {
	mu      sync.Mutex
	share   int64 // 0 before Enforce
	sockets int64
}

// heap is global, because the runtime's limit applies to the whole process.
var heap heapLimit

// NoteSockets records a change in the number of bytes that socket buffers hold. The change may be negative. Any
// goroutine may call it.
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

// PadHeap sets a minimum of heap growth between two garbage collections. A program calls PadHeap before anything else.
//
// A node's heap is small compared to the data that pass through it (memtables are not part of it). If a collection
// started whenever the heap has doubled, collections would take an eighth of the node's time. A higher GOGC would help,
// too, but it would multiply a heap that has grown because a disk is slow; the padding only adds to it.
func PadHeap() { padding = make([]byte, 64<<20) }

// Padding returns how many bytes of the heap are those of PadHeap.
func Padding() int64 { return int64(len(padding)) }
