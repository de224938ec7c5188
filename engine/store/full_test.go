package store_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// crowded is a store whose streams share all files, on a disk that other programs fill.
type crowded struct {
	*store.Store
	*partitions
	disk    *storetest.Quota
	written atomic.Int64 // to tables and blob files
}

const (
	crowdedStreams = 20
	crowdedEntries = 100 // of each stream
	crowdedBytes   = crowdedStreams * crowdedEntries * partitionEntry
	crowdedReserve = 4 << 20
)

// withCrowded runs a test in simulated time. With inTables the entries are stored as by release 0.2, and the store is then
// upgraded.
func withCrowded(t *testing.T, inTables bool, test func(*testing.T, *crowded)) {
	synctest.Test(t, func(t *testing.T) {
		c := &crowded{disk: storetest.NewQuota(vfs.NewMem(), 1<<30)}
		var err error
		c.Store, err = store.Open(store.Config{
			Dir: "data", FS: countingFS{c.disk, &c.written}, MinFree: crowdedReserve,
		}.InTables(inTables))
		if err != nil {
			t.Fatal(err)
		}
		defer closeStore(t, c.Store)
		c.partitions = writePartitions(t, c.Store, crowdedStreams, crowdedEntries)
		c.SeparateValues()
		synctest.Wait()
		test(t, c)
	})
}

// leave lets other programs take all but so many bytes of the disk.
func (c *crowded) leave(free int64) { c.disk.Take(c.disk.Free() - free) }

// watch checks the disk for a while, as a node does.
func (c *crowded) watch(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); <-time.After(100 * time.Millisecond) {
		c.CheckSpace()
	}
}

// drop drops the streams whose ids are no multiple of keep.
func (c *crowded) drop(t *testing.T, keep replication.StreamID) {
	for id := replication.StreamID(1); id <= crowdedStreams; id++ {
		if id%keep == 0 {
			continue
		}
		if err := c.Drop(id); err != nil {
			t.Fatal(err)
		}
	}
}

// Dropped streams must give back their space however much of the reserve is gone, although that takes compactions.
func TestDropFreesSpaceDeepInReserve(t *testing.T) {
	for name, free := range map[string]int64{"two fifths": crowdedReserve * 2 / 5, "a sixteenth": crowdedReserve / 16} {
		t.Run(name, func(t *testing.T) {
			withCrowded(t, false, func(t *testing.T, c *crowded) {
				c.CheckSpace() // makes the ballast
				c.leave(free)
				before := c.Metrics().BlobFiles.LiveSize
				c.drop(t, 4)
				c.watch(10 * time.Second)
				if freed := before - c.Metrics().BlobFiles.LiveSize; freed < crowdedBytes*2/3 {
					t.Errorf("three quarters of %d bytes were dropped, and %d are freed", crowdedBytes, freed)
				}
				if lost := c.unreadable(t, c.Store, 4); lost > 0 {
					t.Errorf("%d entries are lost", lost)
				}
			})
		})
	}
}

// A compaction that had no room must be made once other programs have freed some.
func TestCompactionsResumeWithRoom(t *testing.T) {
	withCrowded(t, false, func(t *testing.T, c *crowded) {
		c.leave(crowdedReserve / 50)
		c.drop(t, 2)
		c.watch(time.Minute)
		if left := c.Metrics().BlobFiles.LiveSize; left < crowdedBytes*9/10 {
			t.Fatalf("the compactions had room: %d bytes are left", left)
		}
		c.leave(crowdedReserve * 2 / 5)
		c.watch(10 * time.Second)
		if left := c.Metrics().BlobFiles.LiveSize; left > crowdedBytes*6/10 {
			t.Errorf("half of %d bytes were dropped, and %d are left", crowdedBytes, left)
		}
	})
}

// Each trim on a full disk adds to level 0. Writes must not wait for the compactions that have no room to clear it.
func TestTrimsGoOnWithoutCompactions(t *testing.T) {
	withCrowded(t, true, func(t *testing.T, c *crowded) {
		c.leave(crowdedReserve / 12) // too little even for a compaction that takes only a part of level 0
		for first := replication.EntryID(2); first <= crowdedEntries; first++ {
			began := time.Now()
			for _, id := range []replication.StreamID{1, crowdedStreams} {
				writeSoon(t, c.Store, replication.Write{Stream: id, Below: first})
			}
			if waited := time.Since(began); waited > 0 {
				t.Errorf("the trims to entry %d have waited for %v of simulated time", first, waited)
			}
			c.watch(time.Millisecond)
		}
		if depth := c.Metrics().Levels[0].Sublevels; depth < crowdedEntries {
			t.Errorf("the compactions had room: level 0 has %d sublevels", depth)
		}
	})
}

// A compaction that does not fit must not be repeated while nothing changes, nor keep what it has written.
func TestIdleStoreComesToRest(t *testing.T) {
	for name, free := range map[string]int64{"above the reserve": crowdedReserve * 5 / 4, "within it": crowdedReserve * 3 / 4} {
		t.Run(name, func(t *testing.T) {
			withCrowded(t, true, func(t *testing.T, c *crowded) {
				c.leave(crowdedReserve * 3 / 4)
				if err := c.Drop(2); err != nil {
					t.Fatal(err)
				}
				c.watch(time.Second)
				c.leave(free)
				c.watch(time.Minute)
				before := c.written.Load()
				c.watch(10 * time.Minute)
				if more := c.written.Load() - before; more > 0 || c.disk.Free() < free*9/10 {
					t.Errorf("it has written %d more bytes, and %d of %d are still free", more, c.disk.Free(), free)
				}
			})
		})
	}
}

// A drop must free its space on a full disk even if that is a small share of all entries.
func TestSmallShareIsFreed(t *testing.T) {
	withCrowded(t, false, func(t *testing.T, c *crowded) {
		c.leave(crowdedReserve / 2)
		before := c.Metrics().BlobFiles.LiveSize
		writeSoon(t, c.Store, replication.Write{Stream: 3, Below: 11})
		c.watch(10 * time.Second)
		if freed := before - c.Metrics().BlobFiles.LiveSize; freed < 8*partitionEntry {
			t.Errorf("ten entries were trimmed, and %d bytes are freed", freed)
		}
	})
}

// A compaction that lacks no more room than the ballast takes must get it.
func TestBallastGoesForCompaction(t *testing.T) {
	withCrowded(t, true, func(t *testing.T, c *crowded) {
		c.CheckSpace() // makes the ballast
		free := int64(crowdedReserve / 4)
		c.leave(free)
		c.drop(t, 5)
		c.watch(time.Minute)
		if freed := c.disk.Free() - free; freed < crowdedBytes/2 {
			t.Errorf("four fifths of %d bytes were dropped, and %d are freed", crowdedBytes, freed)
		}
	})
}

// The ballast must be used up before DROP STREAM is refused.
func TestBallastGoesBeforeCatalogStops(t *testing.T) {
	s := openSmall(t, 0)
	defer func() { closeStore(t, s.Store) }()
	reserve := int64(s.CheckSpace().Reserve)
	s.disk.Take(s.disk.Free() - reserve/10)
	s.CheckSpace() // deletes it
	if space := s.CheckSpace(); space.Room != node.RoomLow {
		t.Errorf("%+v, ballast %v", space, s.ballast())
	}
}
