// Package packcache caches the packs from which look-ups and short reads often pick entries. A pack is a run of
// consecutive entries that the store keeps as one Pebble value.
//
// The entries that a look-up by key needs lie far apart in the log. Even if Pebble has all their blocks in memory,
// each entry costs a seek in every level, and often the opening of a table and a blob file. In this cache it costs
// one binary search.
//
// Nothing is ever invalidated. The cache holds only committed entries, keyed by the node.Edition of their replica. A
// replica gets a new edition whenever a committed entry could change, as in a repair or a recovery. The reader first
// checks that the replica still has an entry. The packs of trimmed entries and of former editions expire like all
// others.
//
// To test it: go test ./engine/packcache
package packcache

import (
	"bytes"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

const (
	// Copying a pack costs as much as several seeks, so the cache accepts only one of every acceptOneIn packs that are
	// offered. A full cache accepts one of every acceptOneInFull. A pack that is read often still gets in soon, and a
	// workload that does not fit makes little garbage.
	acceptOneIn     = 8
	acceptOneInFull = 128
	// packOverhead is about the memory that a pack takes beside its bytes.
	packOverhead = 512
	// lifetime limits how long deleted entries, and those that are no longer read, stay in memory. A pack that is still
	// in use is soon cached again.
	lifetime = 5 * time.Minute
)

// Cache drops its oldest packs when it is full. Any goroutine may use it.
type Cache struct {
	limit  int64
	offers atomic.Uint64
	size   atomic.Int64 // changes only under mu

	mu       sync.RWMutex // guards what follows
	replicas map[node.Edition]replica
	byAge    []addition // the oldest first; a call of expire is pending while it is not empty
}

// replica has the cached packs of one replica, in ascending order.
type replica struct {
	lasts []replication.EntryID // the last entry of each pack, so that a search touches little memory
	packs []*format.Pack
}

func (r replica) has(at int, id replication.EntryID) bool {
	return at < len(r.packs) && r.packs[at].Has(id)
}

// addition records when a pack entered the cache.
type addition struct {
	at      time.Time
	edition node.Edition
	last    replication.EntryID
}

// New returns a cache that holds at most the given number of bytes.
func New(bytes int) *Cache {
	return &Cache{limit: int64(bytes), replicas: make(map[node.Edition]replica)}
}

// Find sets values[i] to the stored form of entry ids[i], or to nil if that is not cached. The caller must not change
// a value, and has to verify its checksum.
func (c *Cache) Find(edition node.Edition, ids []replication.EntryID, values [][]byte) {
	clear(values)
	c.mu.RLock()
	defer c.mu.RUnlock()
	r := c.replicas[edition]
	at := len(r.packs)
	for i, id := range ids {
		if !r.has(at, id) { // neighbours mostly share their pack
			at, _ = slices.BinarySearch(r.lasts, id)
		}
		if r.has(at, id) {
			values[i], _, _ = r.packs[at].Values(id, id) // nil if the pack is malformed
		}
	}
}

// Offer offers the cache a pack of committed entries that a look-up had to read from the store. The cache may keep a
// copy.
func (c *Cache) Offer(edition node.Edition, p format.Pack) {
	oneIn := uint64(acceptOneIn)
	if c.size.Load()+sizeOf(&p) > c.limit {
		oneIn = acceptOneInFull
	}
	if p.Count > 1 && sizeOf(&p) <= c.limit && c.offers.Add(1)%oneIn == 0 {
		c.add(edition, &format.Pack{Last: p.Last, Count: p.Count, Ends: bytes.Clone(p.Ends), Body: bytes.Clone(p.Body)})
	}
}

func sizeOf(p *format.Pack) int64 { return int64(len(p.Ends) + len(p.Body) + packOverhead) }

func (c *Cache) add(edition node.Edition, p *format.Pack) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.replicas[edition]
	at, cached := slices.BinarySearch(r.lasts, p.Last)
	if cached {
		return
	}
	c.replicas[edition] = replica{slices.Insert(r.lasts, at, p.Last), slices.Insert(r.packs, at, p)}
	if len(c.byAge) == 0 {
		time.AfterFunc(lifetime, c.expire)
	}
	c.byAge = append(c.byAge, addition{time.Now(), edition, p.Last})
	c.size.Add(sizeOf(p))
	for c.size.Load() > c.limit {
		c.dropOldestLocked()
	}
}

// expire drops the oldest pack if its lifetime is over, and runs again until the cache is empty. It releases the mutex
// after each pack, so that look-ups can go on.
func (c *Cache) expire() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.byAge[0].at) >= lifetime {
		c.dropOldestLocked()
	}
	if len(c.byAge) > 0 {
		time.AfterFunc(lifetime-time.Since(c.byAge[0].at), c.expire)
	}
}

func (c *Cache) dropOldestLocked() {
	oldest := c.byAge[0]
	c.byAge = c.byAge[1:]
	r := c.replicas[oldest.edition]
	at, _ := slices.BinarySearch(r.lasts, oldest.last)
	c.size.Add(-sizeOf(r.packs[at]))
	if len(r.packs) == 1 {
		delete(c.replicas, oldest.edition)
		return
	}
	c.replicas[oldest.edition] = replica{slices.Delete(r.lasts, at, at+1), slices.Delete(r.packs, at, at+1)}
}
