package health

import (
	"sync"
	"time"
)

// TurnTime is how long a node that was allowed to stop has for beginning to do so. Then its turn lapses.
const TurnTime = 15 * time.Second

// intent says how far a node is on its way out. It is sent in reports, so each value keeps its number.
type intent int

const (
	staying  intent = iota
	waiting         // for its turn
	going           // it has its turn, or is about to take it
	stopping        // it takes no more clients
)

// Departure is this node's way out, which its reports tell the others. Any goroutine may call it.
type Departure struct {
	mu       sync.Mutex
	waits    int // calls of Wait that have not ended
	tries    int // likewise of TakeTurn
	turnEnd  time.Time
	stopping bool
	heard    map[string]time.Time // when other nodes have last said that they want to stop
}

// Wait says that the node wants to stop, until done is called.
func (d *Departure) Wait() (done func()) {
	d.change(func() { d.waits++ })
	return func() { d.change(func() { d.waits-- }) }
}

// TakeTurn gives the node a turn unless needed, which must ask the other nodes, returns true. The node counts as going
// before it asks, so of two that try at the same time, at least one sees the other.
func (d *Departure) TakeTurn(needed func() bool) bool {
	d.change(func() { d.tries++ })
	defer d.change(func() { d.tries-- })
	if needed() {
		return false
	}
	d.change(func() { d.turnEnd = time.Now().Add(TurnTime) })
	return true
}

// Stop says that the node has begun to stop.
func (d *Departure) Stop() { d.change(func() { d.stopping = true }) }

func (d *Departure) change(f func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f()
}

func (d *Departure) intent(now time.Time) intent {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case d.stopping:
		return stopping
	case d.tries > 0 || now.Before(d.turnEnd):
		return going
	case d.waits > 0:
		return waiting
	}
	return staying
}

func (d *Departure) hear(node string, now time.Time) {
	d.change(func() {
		if d.heard == nil {
			d.heard = make(map[string]time.Time)
		}
		d.heard[node] = now
	})
}

// intentOf returns what a node has reported. One that gives no report may have gone after it asked the others.
func (d *Departure) intentOf(n *nodeState, now time.Time) intent {
	if !n.late && (n.absence == "" || n.absence == NodeStarting) {
		return n.report.Intent
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if now.Sub(d.heard[n.Name]) < TurnTime {
		return going
	}
	return staying
}
