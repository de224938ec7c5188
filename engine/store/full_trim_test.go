package store_test

import (
	"bytes"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/engine/grace"
	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

type bubbleClock struct{}

func (bubbleClock) Now() replication.Time { return replication.Time(time.Now().UnixNano()) }
func (bubbleClock) Wall() int64           { return time.Now().UnixMicro() }

// The tables of release 0.2 hold the packs themselves, so their compaction needs much room. Without it, trims inside
// packs must not fill the disk with the rests of those packs. They are erased once there is room.
func TestTrimsInsidePacksOnFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &crowded{disk: storetest.NewQuota(vfs.NewMem(), 1<<30)}
		c.Store = openWith(t, store.Config{FS: c.disk, MinFree: crowdedReserve}.InTables(true))
		defer closeStore(t, c.Store)
		entries := (&storetest.Log{Term: 1}).Noise(crowdedEntries, partitionEntry)
		var writes []replication.Write
		for id := range replication.StreamID(crowdedStreams) {
			writes = append(writes, replication.Write{Stream: 1 + id, State: inTerms(1), Entries: entries})
		}
		_, err := c.Apply(writes, false)
		check(t, err)
		check(t, c.Flush())
		c.SeparateValues()
		synctest.Wait()

		keeper := grace.New(grace.Config{Storage: c.Store, Clock: bubbleClock{}, Period: grace.DefaultPeriod,
			Owner: func(replication.StreamID) uint32 { return 1 }, OnTrim: func(replication.StreamID) {}})
		go keeper.Run(t.Context())
		c.leave(crowdedReserve / 4)
		const last = crowdedEntries - 1
		trimmed := []replication.StreamID{1, 4, 8, 12, 16, crowdedStreams}
		for first := replication.EntryID(2); first <= last; first++ {
			c.watch(2 * time.Second)
			for _, id := range trimmed {
				state := inTerms(1)
				state.First = first
				_, err := keeper.Apply([]replication.Write{{Stream: id, State: state, Below: first, Intact: true}}, false)
				check(t, err)
			}
		}
		wantFrom := func(first replication.EntryID) {
			t.Helper()
			c.watch(time.Minute)
			for _, id := range trimmed {
				got, err := storetest.Collect(c.Scan(node.ScanRequest{Stream: id, From: 1, To: crowdedEntries}))
				check(t, err)
				same := func(a, b replication.Entry) bool { return a.ID == b.ID && bytes.Equal(a.Data, b.Data) }
				if !slices.EqualFunc(got, entries[first-1:], same) {
					t.Errorf("stream %d has %d entries, want those from %d on", id, len(got), first)
				}
			}
		}
		wantFrom(c.PackStart(1, last))
		c.leave(crowdedReserve * 8)
		wantFrom(last)
	})
}

// While a large compaction waits for room, the small tables that each checkpoint leaves must not fill the disk. With a
// deep level 0, Pebble has a large compaction of its own, and the store's waits behind that one.
func TestCheckpointsOnFullDisk(t *testing.T) {
	for name, depth := range map[string]int32{"shallow": 0, "deep": 28} {
		t.Run(name, func(t *testing.T) {
			withCrowded(t, true, func(t *testing.T, c *crowded) {
				c.leave(crowdedReserve / 16)
				for below := replication.EntryID(2); below == 2 || c.Metrics().Levels[0].Sublevels < depth; below++ {
					writeSoon(t, c.Store, replication.Write{Stream: 1, Below: below})
					writeSoon(t, c.Store, replication.Write{Stream: crowdedStreams, Below: below})
					check(t, c.Flush())
					synctest.Wait()
				}
				for round := range 140 {
					c.watch(time.Millisecond)
					writeSoon(t, c.Store, replication.Write{Stream: 2, State: inTerms(1)})
					check(t, c.Flush())
					synctest.Wait()
					if tables := c.SmallTables(); round >= 20 && tables > 40 {
						t.Fatalf("after %d checkpoints, level 0 has %d small tables", round+1, tables)
					}
				}
				if tables := c.Metrics().Levels[0].TablesCount; tables > 50+int64(depth)/2 || !c.Space().Cramped {
					t.Errorf("level 0 has %d tables, with %+v", tables, c.Space())
				}
				if lost := c.unreadable(t, c.Store, 2); lost > 0 {
					t.Errorf("%d entries are lost", lost)
				}
			})
		})
	}
}

// Nor when trims have made level 0 so deep that Pebble puts the large compaction before all others. It must not repeat
// that one without a pause either, or simulated time would stand still here.
func TestCheckpointsBehindUrgentCompaction(t *testing.T) {
	const trims = 150
	withCrowded(t, true, func(t *testing.T, c *crowded) {
		c.leave(crowdedReserve / 16)
		for round := range replication.EntryID(200) {
			if round < trims {
				writeSoon(t, c.Store, replication.Write{Stream: 1, Below: 2 + round})
				writeSoon(t, c.Store, replication.Write{Stream: crowdedStreams, Below: 2 + round})
			}
			writeSoon(t, c.Store, replication.Write{Stream: 2, State: inTerms(1)})
			check(t, c.Flush())
			c.watch(time.Millisecond)
		}
		if level := c.Metrics().Levels[0]; level.Sublevels < trims/2 || level.TablesCount > 2*trims {
			t.Errorf("level 0 has %d tables in %d sublevels", level.TablesCount, level.Sublevels)
		}
		if lost := c.unreadable(t, c.Store, 2); lost > 0 {
			t.Errorf("%d entries are lost", lost)
		}
	})
}
