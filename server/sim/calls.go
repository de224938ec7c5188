package sim

import (
	"fmt"
	"maps"
	"slices"
	"sync"
)

// calls tracks the goroutines that the simulator has started, so that a run can check that all of them end.
type calls struct {
	mu   sync.Mutex // guards the rest
	next int
	open map[int]any // a readable description of each running call
}

// start runs f in a goroutine, and returns a channel that is closed when f has ended.
func (c *calls) start(what any, f func()) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open == nil {
		c.open = make(map[int]any)
	}
	c.next++
	id, done := c.next, make(chan struct{})
	c.open[id] = what
	go func() {
		defer close(done)
		f()
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.open, id)
	}()
	return done
}

// left lists the calls that have not ended, the oldest first.
func (c *calls) left() (list []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(c.open)) {
		list = append(list, fmt.Sprint(c.open[id]))
	}
	return list
}
