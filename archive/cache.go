package archive

import (
	"cmp"
	"container/list"
	"context"
	"errors"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/internal/progress"
)

// cache is an LRU cache, limited in bytes, of the frames, indexes, pages and listings that were read from the
// store. Concurrent readers of the same key share one request. Failures are not cached.
type cache struct {
	limit   int64
	room    *semaphore.Weighted // limits the requests in progress: see weigh
	closing context.Context     // cancelled by close
	stop    context.CancelFunc
	loads   sync.WaitGroup

	mu      sync.Mutex // guards what follows
	items   map[any]*item
	recent  list.List // the loaded items, most recently used first
	bytes   int64     // the size of the loaded items
	loading int       // the number of items that are still loading
	windows []*window
	ahead   int64 // the bytes of all windows
}

type item struct {
	key     any
	ready   chan struct{} // closed once value or err is set
	value   any
	err     error
	bytes   int64
	holders int           // the number of windows that hold the item; a held item is not evicted
	element *list.Element // nil while it is loading
}

func (it *item) isReady() bool {
	select {
	case <-it.ready:
		return true
	default:
		return false
	}
}

// part is something that can be loaded from the store.
type part struct {
	key     any
	entries object.Span // the entries that the part contains or points to
	bytes   int64       // approximate size in memory; 0 if the part is handed to its waiters but not cached
	load    func(context.Context) (any, error)
}

const (
	// loadsAtOnce limits how many requests a node has in progress for readers. Additional requests wait.
	// Read-ahead may use up to aheadMax of them.
	loadsAtOnce = 96
	// leastLoadBytes is the lower bound of loadBytes, so that a small cache does not throttle requests.
	leastLoadBytes = 32 << 20
	// loadTimeout limits how long a load may go without progress, including the wait for its turn to send a request.
	loadTimeout = 30 * time.Second
	// itemOverhead is about the memory of an item without its value.
	itemOverhead = 512
)

func newCache(limit int64) *cache {
	c := &cache{limit: limit, items: make(map[any]*item)}
	c.room = semaphore.NewWeighted(c.loadBytes())
	c.closing, c.stop = context.WithCancel(context.Background())
	return c
}

// loadBytes limits the size of the parts that are being loaded. A frame may have one entry of many megabytes.
func (c *cache) loadBytes() int64 { return max(c.limit, leastLoadBytes) }

// weigh returns the share of loadBytes that a request for a part takes.
func (c *cache) weigh(p part) int64 {
	return min(max(p.bytes, c.loadBytes()/loadsAtOnce), c.loadBytes())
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

// start returns the item of a part, and begins to load it if there is none. isNew reports whether this call has
// created the item.
func (c *cache) start(ctx context.Context, p part) (it *item, isNew bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.startLocked(ctx, p)
}

func (c *cache) startLocked(ctx context.Context, p part) (it *item, isNew bool) {
	if it := c.findLocked(p.key); it != nil {
		return it, false
	}
	it = &item{key: p.key, ready: make(chan struct{}), bytes: p.bytes, err: c.closing.Err()}
	if it.err != nil {
		close(it.ready)
		return it, true
	}
	c.items[p.key] = it
	c.loading++
	traffic := cmp.Or(TrafficOf(ctx), new(Traffic))
	traffic.loading.Add(1)
	c.loads.Go(func() {
		defer close(it.ready)
		defer traffic.loading.Add(-1)
		c.load(WithTraffic(c.closing, traffic), it, p)
	})
	return it, true
}

var errSlow = errors.New("the store has not answered in time")

// load fetches a part. It continues even if the reader that asked first gives up, because other readers may be
// waiting too, and the first one may try again.
func (c *cache) load(ctx context.Context, it *item, p part) {
	ctx, cancel := progress.WithTimeoutCause(ctx, loadTimeout, errSlow)
	defer cancel()
	it.err = c.room.Acquire(ctx, c.weigh(p))
	if it.err == nil {
		it.value, it.err = p.load(ctx)
		c.room.Release(c.weigh(p))
	}
	if it.err != nil {
		it.err = cmp.Or(context.Cause(ctx), it.err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.loading--
	if c.items[it.key] != it { // put has replaced it
		return
	}
	delete(c.items, it.key)
	if it.err == nil && it.bytes > 0 {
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

// put sets the value of a key.
func (c *cache) put(key, value any, bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if old := c.items[key]; old != nil && old.element != nil {
		c.removeLocked(old)
	}
	it := &item{key: key, ready: make(chan struct{}), value: value, bytes: bytes}
	close(it.ready)
	c.addLocked(it)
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
	for e := c.recent.Back(); e != nil && c.bytes > c.limit; {
		oldest := e.Value.(*item)
		e = e.Prev()
		if oldest.holders == 0 {
			c.removeLocked(oldest)
		}
	}
}

func (c *cache) removeLocked(it *item) {
	c.recent.Remove(it.element)
	delete(c.items, it.key)
	c.bytes -= it.bytes + itemOverhead
}
