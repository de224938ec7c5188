package sequencer

import "github.com/walle-log/walle/replication"

// latest is the newest entry of a key, committed or in flight. It is zero if the key has none.
type latest struct {
	version int64
	entry   replication.EntryID
	mark    *mark // the last mark that a transaction block has set on the key, or nil
	unknown bool  // the key has yet to be looked up, so version and entry mean nothing

	// These are set if entry is the end of an abandoned range: see lost.go.
	doubt int64 // by how much its version may be higher
}

// cache remembers the latest entries of the keys that were used recently. It has every key with an entry above its
// horizon. So the latest entry of any other key is committed, and old enough to be in the index.
//
// It has two generations, and forgets the older one as a whole.
//
//	entries   1 ............... horizon ........... turned ........... next
//	          <----- index ----->       <-- older -->      <-- recent -->
type cache struct {
	recent, older map[string]*latest
	bytes         int // of recent
	olderBytes    int
	keptBytes     int // of recent too, but not in bytes: see keep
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

// keep makes a record stay until the second turn from now. It does not count until countKept, since a turn would not free it.
func (c *cache) keep(key []byte, l *latest) {
	c.recent[string(key)] = l
	c.keptBytes += len(key) + keyOverhead
}

func (c *cache) countKept() { c.bytes, c.keptBytes = c.bytes+c.keptBytes, 0 }

func (c *cache) size() int { return c.bytes + c.olderBytes }

// turn begins a new generation if the recent one has used up its half of limit, or both together exceed limit. The turn is
// postponed while the older generation has entries in flight, because a look-up finds only committed entries.
func (c *cache) turn(limit int, commit, tail replication.EntryID) (turned bool) {
	if (c.bytes <= limit/2 && c.size() <= limit) || c.turned > commit {
		return false
	}
	c.older, c.recent = c.recent, make(map[string]*latest)
	c.olderBytes, c.bytes, c.keptBytes = c.bytes, 0, 0
	c.horizon, c.turned = c.turned, tail
	return true
}
