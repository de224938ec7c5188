package health

import (
	"sync"
	"time"
)

// TurnTime is how long a node that was allowed to stop may take to begin stopping. After that its turn lapses.
const TurnTime = 15 * time.Second

// intent says how far a node has got towards stopping. It is sent in reports, so the values must not change.
type intent int

const (
	staying  intent = iota
	waiting         // it waits for its turn to stop
	going           // it has its turn, or is about to take it
	stopping        // it takes no more clients
)

// Departure tracks this node's intent to stop, which its reports pass on to the other nodes. Nodes take turns to
// stop, so that two do not take a majority away together. It is safe for concurrent use.
type Departure struct {
	mu       sync.Mutex
	waits    int // calls of Wait that have not ended
	tries    int // calls of TakeTurn that have not ended
	turnEnd  time.Time
	stopping bool
	heard    map[string]time.Time // when other nodes have last said that they want to stop
}

// Wait says that the node wants to stop, until done is called.
func (d *Departure) Wait() (done func()) {
	d.change(func() { d.waits++ })
	return func() { d.change(func() { d.waits-- }) }
}

// TakeTurn gives the node its turn to stop, unless the callback needed returns true. That callback must ask the other
// nodes. The node's intent becomes "going" before the callback runs, so if two nodes try at the same time, at least one
// sees the other.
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

// intentOf returns the intent that a node has reported. A node that gives no report counts as going if it has
// recently announced that it wants to stop, because it may have stopped since.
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
