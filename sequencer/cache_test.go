package sequencer

import (
	"fmt"
	"testing"

	"github.com/walle-log/walle/replication"
)

// The cache must not grow with the number of keys, and must have every key above its horizon, which must be committed.
func TestCacheIsBounded(t *testing.T) {
	const limit, inFlight = 100 * keyOverhead, 70
	c := newCache(0)
	for id := replication.EntryID(1); id <= 10_000; id++ {
		commit := max(id, inFlight+1) - inFlight - 1
		c.turn(limit, commit, id-1)
		l, _ := c.get(fmt.Append(nil, uint64(id)))
		l.entry = id
		if n := len(c.recent) + len(c.older); n > 2*inFlight+2 || n < int(id-c.horizon) || c.horizon > commit {
			t.Fatalf("at entry %d it has %d keys, and its horizon is %d", id, n, c.horizon)
		}
	}
}

// A cache that one batch has filled beyond its limit must forget all of it, but not before its entries are committed.
func TestCacheShrinks(t *testing.T) {
	const limit, tail = 10 * keyOverhead, 1000
	c := newCache(0)
	for id := range tail {
		c.get(fmt.Append(nil, id))
	}
	for _, step := range []struct {
		commit, horizon replication.EntryID
		keys            int
	}{{0, 0, tail}, {tail - 1, 0, tail}, {tail, tail, 0}} {
		c.turn(limit, step.commit, tail)
		if keys := len(c.recent) + len(c.older); keys != step.keys || c.horizon != step.horizon {
			t.Errorf("got %d keys and the horizon %d, want %+v", keys, c.horizon, step)
		}
	}
}
