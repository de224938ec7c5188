package store

import (
	"testing"

	"github.com/walle-log/walle/replication"
)

func TestStreamsInStepFillTheirPacksAtDifferentTimes(t *testing.T) {
	const streams = 160
	packs, data := newOpenPacks(), make([]byte, 1<<10)
	nothingStored := func(replication.StreamID) replication.EntryID { return 0 }
	fullWith := make(map[replication.EntryID]int)
	for stream := range replication.StreamID(streams) {
		w := replication.Write{Stream: stream, Entries: []replication.Entry{{ID: 1, Data: data}}}
		for packs.add(&w, nothingStored) {
			w.Entries[0].ID++
		}
		fullWith[w.Entries[0].ID-1]++
	}
	for entries, n := range fullWith {
		if n > streams/8 || int(entries)*len(data) < packBytes/2 {
			t.Errorf("%d of %d packs are full with %d entries", n, streams, entries)
		}
	}
}
