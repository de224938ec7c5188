package outflow

import "github.com/walle-log/walle/replication"

// item is a message and its size on the link.
type item struct {
	envelope replication.Envelope
	size     int
}

// keptItems is the largest capacity that an empty list keeps for reuse.
const keptItems = 4096

// list is a first-in first-out list of messages: items[head:].
type list struct {
	items []item
	head  int
	bytes int
}

func (l *list) len() int     { return len(l.items) - l.head }
func (l *list) first() *item { return &l.items[l.head] }

func (l *list) push(i item) {
	if len(l.items) == cap(l.items) && l.head > len(l.items)/2 {
		n := copy(l.items, l.items[l.head:])
		clear(l.items[n:])
		l.items, l.head = l.items[:n], 0
	}
	l.items = append(l.items, i)
	l.bytes += i.size
}

func (l *list) pop() item {
	i := l.items[l.head]
	l.items[l.head] = item{}
	l.head++
	l.bytes -= i.size
	if l.len() == 0 {
		l.items, l.head = l.items[:0], 0
		if cap(l.items) > keptItems {
			l.items = nil // frees the memory of a long backlog
		}
	}
	return i
}
