package node

import (
	"container/heap"

	"github.com/walle-log/walle/replication"
)

// deadlines holds the machines of a shard that have a deadline, as a heap with the earliest
// first. A machine whose deadline is Never is not in it and costs nothing.
//
// Each append postpones deadlines that are still far. Such a machine keeps its place until it reaches the top, so only
// the time at the top is exact, and the others may be too early.
type deadlines struct{ heap []deadline }

// deadline holds the time next to the slot, so that comparing thousands of deadlines does not
// load their machines into the processor's caches.
type deadline struct {
	at   replication.Time
	slot *slot
}

// set changes the deadline of s to at.
func (d *deadlines) set(s *slot, at replication.Time) {
	s.deadline = at
	queued := s.queued()
	switch {
	case at == replication.Never && queued:
		heap.Remove(d, s.index-1)
	case at == replication.Never:
	case !queued:
		heap.Push(d, deadline{at, s})
	case at < d.heap[s.index-1].at:
		d.heap[s.index-1].at = at
		heap.Fix(d, s.index-1)
	}
}

// first is the earliest deadline, or Never.
func (d *deadlines) first() replication.Time {
	for len(d.heap) > 0 {
		top := &d.heap[0]
		if top.at == top.slot.deadline {
			return top.at
		}
		top.at = top.slot.deadline
		heap.Fix(d, 0)
	}
	return replication.Never
}

// pop removes and returns the machine with the earliest deadline, if that is not after now.
func (d *deadlines) pop(now replication.Time) (*slot, bool) {
	if d.first() > now || len(d.heap) == 0 {
		return nil, false
	}
	return heap.Pop(d).(deadline).slot, true
}

// Len, Less, Swap, Push and Pop implement heap.Interface.
func (d *deadlines) Len() int           { return len(d.heap) }
func (d *deadlines) Less(i, j int) bool { return d.heap[i].at < d.heap[j].at }
func (d *deadlines) Swap(i, j int) {
	d.heap[i], d.heap[j] = d.heap[j], d.heap[i]
	d.heap[i].slot.index, d.heap[j].slot.index = i+1, j+1
}
func (d *deadlines) Push(x any) {
	d.heap = append(d.heap, x.(deadline))
	d.heap[len(d.heap)-1].slot.index = len(d.heap)
}
func (d *deadlines) Pop() any {
	n := len(d.heap) - 1
	last := d.heap[n]
	d.heap[n] = deadline{}
	d.heap = d.heap[:n]
	last.slot.index = 0
	return last
}
