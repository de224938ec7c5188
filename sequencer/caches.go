package sequencer

import (
	"context"
	"slices"
	"time"
)

// caches keeps the caches of a sequencer's keys within its share of the node's keyMemory. A batch needs all its values in
// them, however many those are. So they exceed the share until its entries are committed, and shrink then.
//
// Only the sequencer's goroutine uses it.
type caches struct {
	sequencer *sequencer
	keys      []*key
	joined    bool  // it has a share; a sequencer that only serves reads needs none
	reserved  int64 // for the current batch
}

func (c *caches) memory() *keyMemory { return c.sequencer.service.memory }

func (c *caches) close() {
	if c.joined {
		c.memory().leave(c.sequencer.wake)
	}
}

// firstPart returns the jobs at the start of a batch that are decided together: at least one, unless it is empty.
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

// awaitRoom waits for at most half of the timeout of any job, to leave time for its append. After that the batch goes on
// without room. The batches that have it may be waiting for their streams' majorities, which must not fail other streams.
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

// limit returns the bytes for each key.
func (c *caches) limit() int { return c.memory().share() / len(c.keys) }

func (c *caches) turn() {
	q, limit := c.sequencer, c.limit()
	for _, k := range c.keys {
		if k.cache.turn(limit, q.claim.Commit(), q.next-1) {
			k.keepAside()
		}
	}
}

// shrink forgets what exceeds the share. It must be called between two batches. If appends in flight are in the way, their
// end wakes the sequencer, which calls shrink again.
func (c *caches) shrink() {
	limit := c.limit()
	if slices.ContainsFunc(c.keys, func(k *key) bool { return k.cache.size() > limit }) {
		c.sequencer.flight.wakeWhenEmpty()
		c.turn()
		c.turn()
	}
}
