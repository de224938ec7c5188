package sequencer

// fifo is a queue that reuses its memory. The zero value is an empty queue.
type fifo[T any] struct {
	items []T
	head  int // the index of the oldest item; earlier ones have been popped
}

// keptItems is the largest capacity that an empty fifo keeps.
const keptItems = 256

func (f *fifo[T]) len() int { return len(f.items) - f.head }

// all returns the items, oldest first. The slice is valid until the next change.
func (f *fifo[T]) all() []T { return f.items[f.head:] }

func (f *fifo[T]) push(item T) {
	if len(f.items) == cap(f.items) && f.head >= f.len() {
		n := copy(f.items, f.all())
		clear(f.items[n:])
		f.items, f.head = f.items[:n], 0
	}
	f.items = append(f.items, item)
}

// pop removes the oldest item.
func (f *fifo[T]) pop() T {
	item := f.items[f.head]
	clear(f.items[f.head : f.head+1])
	f.head++
	if f.len() == 0 && cap(f.items) > keptItems {
		*f = fifo[T]{}
	}
	return item
}

// unpush removes the newest item.
func (f *fifo[T]) unpush() {
	last := len(f.items) - 1
	clear(f.items[last:])
	f.items = f.items[:last]
}
