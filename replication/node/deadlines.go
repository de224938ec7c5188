package node

import "github.com/walle-log/walle/replication"

// deadlines is a heap of the shard's machines that have a deadline, with the earliest first. A machine whose deadline
// is Never is not in the heap, and costs nothing.
//
// Each append postpones deadlines that are still far away. To save work, a postponed machine keeps its place until it
// reaches the top. So only the time at the top is exact, and the others may be too early.
type deadlines struct{ heap []deadline }

// heapChildren makes the heap half as deep as a binary one. Each level that a deadline moves through costs a write to
// the index in another machine's slot. With thousands of streams, that slot is not in the processor's caches.
const heapChildren = 4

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
		d.remove(s)
	case at == replication.Never:
	case !queued:
		d.heap = append(d.heap, deadline{})
		d.replace(len(d.heap)-1, deadline{at, s})
	case at < d.heap[s.index-1].at:
		d.replace(s.index-1, deadline{at, s})
	}
}

// first is the earliest deadline, or Never.
func (d *deadlines) first() replication.Time {
	for len(d.heap) > 0 {
		top := d.heap[0]
		if top.at == top.slot.deadline {
			return top.at
		}
		d.replace(0, deadline{top.slot.deadline, top.slot})
	}
	return replication.Never
}

// pop removes and returns the machine with the earliest deadline, if that deadline has been reached.
func (d *deadlines) pop(now replication.Time) (*slot, bool) {
	if d.first() > now || len(d.heap) == 0 {
		return nil, false
	}
	s := d.heap[0].slot
	d.remove(s)
	return s, true
}

func (d *deadlines) remove(s *slot) {
	n := len(d.heap) - 1
	last := d.heap[n]
	d.heap[n] = deadline{}
	d.heap = d.heap[:n]
	if last.slot != s {
		d.replace(s.index-1, last)
	}
	s.index = 0
}

// replace overwrites the deadline at i, and moves the new one up or down to where it belongs.
func (d *deadlines) replace(i int, with deadline) {
	for i > 0 {
		parent := (i - 1) / heapChildren
		if d.heap[parent].at <= with.at {
			break
		}
		d.put(i, d.heap[parent])
		i = parent
	}
	for child := d.earliestChild(i); child < len(d.heap) && d.heap[child].at < with.at; child = d.earliestChild(i) {
		d.put(i, d.heap[child])
		i = child
	}
	d.put(i, with)
}

// earliestChild returns the index of the child of i that has the earliest deadline. If i has no child, it returns an
// index beyond the end of the heap.
func (d *deadlines) earliestChild(i int) int {
	earliest := i*heapChildren + 1
	end := min(earliest+heapChildren, len(d.heap))
	for child := earliest + 1; child < end; child++ {
		if d.heap[child].at < d.heap[earliest].at {
			earliest = child
		}
	}
	return earliest
}

func (d *deadlines) put(i int, entry deadline) { d.heap[i], entry.slot.index = entry, i+1 }
