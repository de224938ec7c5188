package sequencer

import "github.com/walle-log/walle/replication"

// latest describes the newest entry with one value of a key, whether committed or in flight. It is zero if no entry
// has that value.
type latest struct {
	version int64
	entry   replication.EntryID
	mark    *mark // the last temporary lock that a transaction block has set on the key (marks.go), or nil
	unknown bool  // the key has yet to be looked up, so version and entry mean nothing

	// doubt is nonzero only if the key's newest entry may have been abandoned. entry is then the end of the abandoned
	// range (see lost.go).
	doubt int64 // the true version may be higher than version by this much
}

// cache remembers the latest entries of the keys that were used recently. The cache holds every key that has an entry
// above the horizon. So the latest entry of an uncached key is committed, and old enough to be in the index.
//
// The cache has two generations. A turn discards the older generation as a whole, and starts a new one.
//
//	entries   1 ............... horizon ........... turned ........... next
//	          <----- index ----->       <-- older -->      <-- recent -->
type cache struct {
	recent, older map[string]*latest
	bytes         int // the size of recent, without keptBytes
	olderBytes    int
	keptBytes     int // the total size of the records that the method keep has added to recent
	horizon       replication.EntryID
	turned        replication.EntryID // the last entry when recent was begun
}

// keyOverhead is about what a key costs in addition to its bytes.
const keyOverhead = 96

// newCache returns the cache of a log whose entries up to tail are committed.
func newCache(tail replication.EntryID) cache {
	return cache{recent: make(map[string]*latest), horizon: tail, turned: tail}
}

// get returns the record of a key, which stays in the cache at least until the second turn from now. If known is
// false, get has just created the record, and the caller has to fill it in.
func (c *cache) get(key []byte) (l *latest, known bool) {
	if l := c.recent[string(key)]; l != nil {
		return l, true
	}
	if l, known = c.older[string(key)]; !known {
		l = new(latest)
	}
	c.recent[string(key)] = l
	c.bytes += len(key) + keyOverhead
	return l, known
}

// keep makes a record stay in the cache until the second turn from now. It is for the keys of requests that are set
// aside. A turn would not free such a record, so its size does not count towards the cache's limit until the caller
// calls countKept.
func (c *cache) keep(key []byte, l *latest) {
	c.recent[string(key)] = l
	c.keptBytes += len(key) + keyOverhead
}

func (c *cache) countKept() { c.bytes, c.keptBytes = c.bytes+c.keptBytes, 0 }

func (c *cache) size() int { return c.bytes + c.olderBytes }

// turn begins a new generation if the recent generation has used up half of limit, or if both generations together
// exceed limit. The turn is postponed while the older generation has entries in flight, because a look-up finds only
// committed entries.
func (c *cache) turn(limit int, commit, tail replication.EntryID) (turned bool) {
	if (c.bytes <= limit/2 && c.size() <= limit) || c.turned > commit {
		return false
	}
	c.older, c.recent = c.recent, make(map[string]*latest)
	c.olderBytes, c.bytes, c.keptBytes = c.bytes, 0, 0
	c.horizon, c.turned = c.turned, tail
	return true
}
