package store

import (
	"testing"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/replication"
)

// TestPacksOfStreamsInStep fails if many streams that grow in step fill their packs in the same round, or if more than
// the first pack of each is smaller for that.
func TestPacksOfStreamsInStep(t *testing.T) {
	const streams = 32
	packs, data := newOpenPacks(), make([]byte, 1<<10)
	stored := func(replication.StreamID) replication.EntryID { return 0 }
	for id := replication.EntryID(1); id < 200; id++ {
		closed := 0
		write := func(w replication.Write) error {
			closed++
			if size := valueBytes(w.Entries); w.Entries[0].ID > 1 && size < format.PackBytes-2*len(data) {
				t.Fatalf("stream %d closes a pack of %d bytes at entry %d", w.Stream, size, id)
			}
			return nil
		}
		for stream := range replication.StreamID(streams) {
			w := replication.Write{Stream: stream, Entries: []replication.Entry{{ID: id, Term: 1, Data: data}}}
			for !packs.add(&w, stored) {
				if err := packs.close(stream, write); err != nil {
					t.Fatal(err)
				}
			}
		}
		if closed > streams/4 {
			t.Fatalf("entry %d closes %d of %d packs", id, closed, streams)
		}
	}
}
