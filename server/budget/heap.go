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
