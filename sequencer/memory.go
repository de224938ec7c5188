package sequencer

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/semaphore"
)

// A value of a key takes far more memory than its bytes in a row: a COPY of 3 MB into a table with four keys needs 60 MB.
// So the limits on the bytes of requests are no protection, and the sequencers of a node share two limits of their own:
// one for their caches, and one for the large batches that they decide at the same time.

const (
	// valueBytes is about what a value of a key takes while its batch is decided, with its record in the cache.
	valueBytes = 256
	// manyValues is the least number of key values in a batch that counts as large. A smaller batch never waits for
	// memory.
	manyValues = 4096
	// partValues is the most key values that are decided together. A larger batch is split, but a single request
	// never is.
	partValues = 16384
)

// keyMemory is the memory that a node's sequencers have for keys. Any goroutine may call it.
type keyMemory struct {
	cacheBytes, workBytes int
	work                  *semaphore.Weighted
	caches                atomic.Int64 // len(wakes)

	mu    sync.Mutex      // guards what follows
	wakes []chan struct{} // the wake channels of the sequencers that have a cache
	known int             // every sequencer has adjusted its share for at least this many caches
}

func newKeyMemory(cfg Config) *keyMemory {
	return &keyMemory{cacheBytes: cfg.CacheBytes, workBytes: cfg.WorkBytes, work: semaphore.NewWeighted(int64(cfg.WorkBytes))}
}

// share returns how many bytes one sequencer may have in its caches.
func (m *keyMemory) share() int { return m.cacheBytes / max(1, int(m.caches.Load())) }

// join gives a sequencer a share of the cache memory. That shrinks the shares of the other sequencers, so join wakes
// them to evict records. It does so only when the number of caches has grown by an eighth, because waking all
// sequencers each time would be slow with thousands of tables.
func (m *keyMemory) join(wake chan struct{}) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.wakes = append(m.wakes, wake)
	m.caches.Add(1)
	if len(m.wakes) > m.known+m.known/8 {
		m.known = len(m.wakes)
		for _, other := range m.wakes[:m.known-1] {
			signal(other)
		}
	}
}

func (m *keyMemory) leave(wake chan struct{}) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.wakes = slices.DeleteFunc(m.wakes, func(other chan struct{}) bool { return other == wake })
	m.caches.Store(int64(len(m.wakes)))
	m.known = min(m.known, len(m.wakes))
}

// reserve waits until there is memory for a batch with the given number of key values, and returns the bytes to pass
// to release. A batch that needs more than the limit waits until no other batch holds memory. If ctx ends first,
// nothing is reserved.
func (m *keyMemory) reserve(ctx context.Context, values int) (bytes int64) {
	bytes = int64(min(values*valueBytes, m.workBytes))
	if m.work.Acquire(ctx, bytes) != nil {
		return 0
	}
	return bytes
}

func (m *keyMemory) release(bytes int64) {
	if bytes > 0 {
		m.work.Release(bytes)
	}
}
