package sequencer

import (
	"context"
	"slices"
	"time"
)

// caches keeps the caches of a sequencer's keys within the sequencer's share of the node's keyMemory. All key values
// of a batch must be in the caches while the batch is decided, however many there are. So the caches may exceed the
// share until the batch's entries are committed, and shrink afterwards.
//
// Only the sequencer's goroutine uses caches.
type caches struct {
	sequencer *sequencer
	keys      []*key
	joined    bool  // the sequencer has a share; one that only serves reads needs none
	reserved  int64 // bytes of work memory reserved for the current batch
}

func (c *caches) memory() *keyMemory { return c.sequencer.service.memory }

func (c *caches) close() {
	if c.joined {
		c.memory().leave(c.sequencer.wake)
	}
}

// firstPart returns the prefix of a batch that is decided together. The prefix has at least one job, unless the batch
// is empty.
func (c *caches) firstPart(batch []job) []job {
	values := 0
	for i := range batch {
		values += len(batch[i].Rows) * len(c.keys)
		if values > partValues && i > 0 {
			return batch[:i]
		}
	}
	return batch
}

// beginBatch makes room for the values of a batch, and returns their number.
func (c *caches) beginBatch(ctx context.Context, batch []job) (values int) {
	if !c.joined {
		c.joined = true
		c.memory().join(c.sequencer.wake)
	}
	for i := range batch {
		values += len(batch[i].Rows) * len(c.keys)
	}
	if values >= manyValues {
		c.awaitRoom(ctx, batch, values)
	}
	if len(c.sequencer.aside.jobs) == 0 {
		for _, k := range c.keys {
			k.cache.countKept()
		}
	}
	c.turn()
	return values
}

// awaitRoom reserves memory for a large batch. It waits for at most half of any job's timeout, to leave time for the
// append. After that, the batch proceeds without a reservation: the batches that hold the memory may be waiting for a
// majority of their own streams, and that must not make appends to other streams fail.
func (c *caches) awaitRoom(ctx context.Context, batch []job, values int) {
	patience := batch[0].Timeout
	for i := range batch {
		j := &batch[i]
		patience = min(patience, time.Until(j.deadline.Add(j.drift-j.Timeout/2)))
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	cached := 0
	for _, k := range c.keys {
		cached += k.cache.size()
	}
	if cached > c.memory().workBytes && c.sequencer.flight.await(ctx) == nil {
		c.shrink()
	}
	c.reserved = c.memory().reserve(ctx, values)
}

func (c *caches) endBatch() {
	c.memory().release(c.reserved)
	c.reserved = 0
}

// limit returns the size in bytes that the cache of each key may have.
func (c *caches) limit() int { return c.memory().share() / len(c.keys) }

func (c *caches) turn() {
	q, limit := c.sequencer, c.limit()
	for _, k := range c.keys {
		if k.cache.turn(limit, q.claim.Commit(), q.next-1) {
			k.keepAside()
		}
	}
}

// shrink evicts records until the caches fit into the share. It must be called between two batches. Records of
// appends in flight cannot be evicted yet. When those appends finish, they wake the sequencer, which calls shrink
// again.
func (c *caches) shrink() {
	limit := c.limit()
	if slices.ContainsFunc(c.keys, func(k *key) bool { return k.cache.size() > limit }) {
		c.sequencer.flight.wakeWhenEmpty()
		c.turn()
		c.turn()
	}
}
