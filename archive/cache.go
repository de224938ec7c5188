package archive

import (
	"container/list"
	"context"
	"sync"
	"time"
)

// cache keeps what was read from the store, up to a number of bytes, and drops what was not used for longest. Readers
// of the same key share one request. Failures are not kept.
type cache struct {
	limit   int64
	slots   chan struct{}   // one element for each request under way
	closing context.Context // ends at close
	stop    context.CancelFunc
	loads   sync.WaitGroup

	mu      sync.Mutex // guards what follows
	items   map[any]*item
	recent  list.List // of the items that are loaded, the last used first
	bytes   int64     // of those
	loading int       // the other items
}

type item struct {
	key     any
	ready   chan struct{} // closed once value or err is set
	value   any
	err     error
	bytes   int64
	element *list.Element // nil while it is loading
}

// loader reads a value, and returns how much memory it takes.
type loader func(context.Context) (value any, bytes int64, err error)

const (
	// loadsAtOnce limits a node's requests for readers. Further ones wait. Reading ahead may use half of them.
	loadsAtOnce = 96
	// loadTimeout limits each, including that wait.
	loadTimeout = 30 * time.Second
	// itemOverhead is about the memory of an item without its value.
	itemOverhead = 512
)

func newCache(limit int64) *cache {
	c := &cache{limit: limit, slots: make(chan struct{}, loadsAtOnce), items: make(map[any]*item)}
	c.closing, c.stop = context.WithCancel(context.Background())
	return c
}

func (c *cache) close() {
	c.mu.Lock()
	c.stop()
	c.mu.Unlock()
	c.loads.Wait()
}

func (c *cache) size() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bytes
}

// start returns the item of a key, and begins to load it if there is none.
func (c *cache) start(ctx context.Context, key any, load loader) *item {
	c.mu.Lock()
	defer c.mu.Unlock()
	if it := c.findLocked(key); it != nil {
		return it
	}
	it := &item{key: key, ready: make(chan struct{}), err: c.closing.Err()}
	if it.err != nil {
		close(it.ready)
		return it
	}
	c.items[key] = it
	c.loading++
	c.loads.Go(func() { c.load(ctx, it, load) })
	return it
}

// isBusy reports whether nothing more should be read ahead.
func (c *cache) isBusy() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.loading >= loadsAtOnce/2
}

// load outlives the reader that has asked first, since others may wait too.
func (c *cache) load(ctx context.Context, it *item, load loader) {
	defer close(it.ready)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), loadTimeout)
	defer cancel()
	defer context.AfterFunc(c.closing, cancel)()
	select {
	case c.slots <- struct{}{}:
		it.value, it.bytes, it.err = load(ctx)
		<-c.slots
	case <-ctx.Done():
		it.err = ctx.Err()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.loading--
	delete(c.items, it.key)
	if it.err == nil {
		c.addLocked(it)
	}
}

// await returns the value of an item.
func await[T any](ctx context.Context, it *item) (value T, err error) {
	select {
	case <-it.ready:
		value, _ = it.value.(T)
		return value, it.err
	case <-ctx.Done():
		return value, ctx.Err()
	}
}

// peek returns the value of a key if it is loaded, or nil.
func (c *cache) peek(key any) any {
	c.mu.Lock()
	defer c.mu.Unlock()
	if it := c.findLocked(key); it != nil && it.element != nil {
		return it.value
	}
	return nil
}

// put sets the value of a key that is never passed to start.
func (c *cache) put(key, value any, bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if old := c.items[key]; old != nil {
		c.removeLocked(old)
	}
	c.addLocked(&item{key: key, value: value, bytes: bytes})
}

func (c *cache) findLocked(key any) *item {
	it := c.items[key]
	if it != nil && it.element != nil {
		c.recent.MoveToFront(it.element)
	}
	return it
}

func (c *cache) addLocked(it *item) {
	c.items[it.key], it.element = it, c.recent.PushFront(it)
	c.bytes += it.bytes + itemOverhead
	for c.bytes > c.limit {
		c.removeLocked(c.recent.Back().Value.(*item))
	}
}

func (c *cache) removeLocked(it *item) {
	c.recent.Remove(it.element)
	delete(c.items, it.key)
	c.bytes -= it.bytes + itemOverhead
}
