package engine_test

import (
	"bytes"
	"sync/atomic"
	"testing"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// scanCounter counts the scans of a store.
type scanCounter struct {
	node.Storage
	cached, uncached atomic.Int64
}

func (c *scanCounter) Scan(r node.ScanRequest) node.Scanner {
	if r.Uncached {
		c.uncached.Add(1)
	} else {
		c.cached.Add(1)
	}
	return c.Storage.Scan(r)
}

// cacheFixture has a claimed stream, and watches the store of the first node.
type cacheFixture struct {
	*fixture
	writer *engine.Claim
	scans  scanCounter
}

func newCacheFixture(t *testing.T, entries int) *cacheFixture {
	f := &cacheFixture{fixture: newFixture(t, 3)}
	n := f.Nodes[0]
	n.Stop()
	n.Tune = func(c *engine.Config) { c.CachedScanBytes = 64 << 10 }
	n.Wrap = func(s node.Storage) node.Storage {
		f.scans.Storage = s
		return &f.scans
	}
	n.Start()
	f.writer = f.claim(0, engine.Wait, long)
	f.mustAppendGroups(f.writer, entries)
	f.store()
	return f
}

// store writes entries behind the replica's back, and closes the open pack.
func (f *cacheFixture) store(entries ...replication.Entry) {
	time.Sleep(time.Second) // for the replica's own writes
	s := f.Nodes[0].Store
	if _, err := s.Apply([]replication.Write{{Stream: stream, Entries: entries}}, false); err != nil {
		f.t.Fatal(err)
	}
	if err := s.Checkpoint(); err != nil {
		f.t.Fatal(err)
	}
}

// sealed returns the entries from..to with right checksums. The last one has the wrong data.
func sealed(from, to replication.EntryID) (entries []replication.Entry) {
	for id := from; id <= to; id++ {
		e := replication.Entry{ID: id, Term: 1, Data: payload(id)}
		if id == to {
			e.Data = []byte("wrong")
		}
		e.Seal(0)
		entries = append(entries, e)
	}
	return entries
}

// pick checks that the first want of ids are picked, often enough for their packs to be cached.
func (f *cacheFixture) pick(want int, ids ...replication.EntryID) {
	f.t.Helper()
	for range 50 {
		p := engine.NewPicker(f.Nodes[0].Engine, engine.ReadRequest{Stream: stream, Descending: ids[0] > ids[len(ids)-1]})
		got := p.Pick(f.ctx, ids)
		if len(got) != want {
			f.t.Fatalf("%d of the entries %v were picked, want %d", len(got), ids, want)
		}
		for i, e := range got {
			if e.ID != ids[i] || !bytes.Equal(e.Data, payload(e.ID)) {
				f.t.Fatalf("entry %d is %d: %q", ids[i], e.ID, e.Data)
			}
		}
	}
}

// Repeated look-ups must not need the store, and must not return entries that have been trimmed since.
func TestPickCached(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newCacheFixture(t, 3000)
		f.pick(3, 10, 1500, 2990)
		f.scans.cached.Store(0)
		f.pick(3, 2991, 1499, 11)
		if n := f.scans.cached.Load(); n > 0 {
			t.Errorf("%d scans of the store", n)
		}
		if _, err := f.Nodes[0].Engine.Trim(f.ctx, engine.TrimRequest{Stream: stream, Config: f.config, First: 101}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		f.pick(2, 2991, 1499, 11)
	})
}

// A short read that is repeated must not need the store. One that goes on beyond its hint must miss nothing.
func TestShortReadsAreCached(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newCacheFixture(t, 3000)
		for range 50 {
			f.scans.cached.Store(0)
			f.read(0, engine.ReadRequest{From: 1500, To: 1509, Few: 10}, 1500, 1509)
			f.read(0, engine.ReadRequest{From: 1500, To: 1504, Few: 10, Descending: true}, 1500, 1504)
		}
		if n := f.scans.cached.Load(); n > 0 {
			t.Errorf("%d scans of the store", n)
		}
		f.read(0, engine.ReadRequest{From: 1500, Few: 10}, 1500, 3000)
		storetest.Spoil(t, f.Nodes[0].Store, stream, 50)
		f.read(0, engine.ReadRequest{From: 45, To: 54, Few: 10}, 45, 54)
	})
}

// An entry that is not committed must not enter the cache with its pack: the next writer may replace it.
func TestPickBesideUncommitted(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newCacheFixture(t, 100)
		f.store(sealed(99, 101)...)
		f.pick(1, 99)
		f.mustAppend(f.writer, 1)
		f.store()
		f.pick(1, 101)
	})
}

// The checksum of a cached entry must be verified.
func TestPickBesideDamaged(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newCacheFixture(t, 100)
		entries := sealed(49, 50)
		entries[1].Sum++
		f.store(entries...)
		f.pick(1, 49, 50)
	})
}

// A repair must replace an entry in the cache too. Only its chain shows that this one is wrong.
func TestPickAfterRepair(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newCacheFixture(t, 100)
		entries, err := storetest.Collect(f.scans.Scan(node.ScanRequest{Stream: stream, From: 49, To: 49}))
		if err != nil {
			t.Fatal(err)
		}
		f.store(append(entries, sealed(50, 50)...)...)
		f.pick(1, 49)
		storetest.Spoil(t, f.Nodes[0].Store, stream, 50) // so that a read starts the repair
		f.read(0, engine.ReadRequest{}, 1, 100)
		time.Sleep(10 * time.Second)
		f.pick(1, 50)
	})
}

// Only a backup and the rest of a long scan may bypass the block cache.
func TestScansThatBypassCache(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newCacheFixture(t, 6000)
		for _, c := range []struct {
			engine.ReadRequest
			cached, uncached bool
		}{
			{engine.ReadRequest{To: 1000}, true, false},
			{engine.ReadRequest{To: 6000}, true, true},
			{engine.ReadRequest{To: 6000, Follow: true}, true, false},
			{engine.ReadRequest{To: 1000, Once: true}, false, true},
		} {
			f.read(0, c.ReadRequest, 1, c.To)
			cached, uncached := f.scans.cached.Swap(0), f.scans.uncached.Swap(0)
			if (cached > 0) != c.cached || (uncached > 0) != c.uncached {
				t.Errorf("%+v: %d cached pages and %d others", c, cached, uncached)
			}
		}
	})
}
