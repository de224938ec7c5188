package sim

import (
	"sync"
	"time"
)

// hangs makes the syncs of a host's disk block, without an error.
type hangs struct {
	mu     sync.Mutex    // guards the rest
	faults int           // how many faults are blocking the disk
	over   chan struct{} // closed when the last of those faults ends; nil before the first fault
}

// hangDisk blocks all syncs of the host until undo is called.
func (h *host) hangDisk() (undo func()) {
	h.world.tell("the disk of %s hangs", h)
	g := &h.hangs
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.faults == 0 {
		g.over = make(chan struct{})
	}
	g.faults++
	return sync.OnceFunc(func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.faults--
		if g.faults == 0 {
			h.world.tell("the disk of %s works again", h)
			close(g.over)
		}
	})
}

// wait returns when the disk does not hang.
func (g *hangs) wait() {
	g.mu.Lock()
	over := g.over
	g.mu.Unlock()
	if over != nil {
		<-over
	}
}

// hangFor hangs the host's disk for a while.
func (h *host) hangFor(d time.Duration) {
	h.world.count("hung disk")
	defer h.hangDisk()()
	time.Sleep(d)
}
