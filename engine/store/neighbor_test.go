package store

import (
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/replication"
)

// A client that follows a stream searches beyond its last entry. The store must not read the
// large entries of the next stream for that, nor for the stream's own small ones.
func TestLargeEntriesOfNextStream(t *testing.T) {
	s, err := Open(Config{Dir: "data", FS: vfs.NewMem()})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}()
	const entries = 50
	for stream, size := range []int{1: 100, 2: 4 << 20, 3: 100} {
		data := make([]byte, size)
		rand.NewChaCha8([32]byte{}).Read(data) // data that cannot be compressed; never fails
		var chain replication.Chain
		for id := range replication.EntryID(entries) {
			if size == 0 || size > 100 && id == 2 {
				break
			}
			e := replication.Entry{ID: id + 1, Term: 1, Data: data}
			e.Seal(chain)
			chain = e.Chain
			w := replication.Write{Stream: replication.StreamID(stream), Entries: []replication.Entry{e}}
			if _, err := s.Apply([]replication.Write{w}, false); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := s.Checkpoint(); err != nil {
		t.Fatal(err)
	}
	for _, stream := range []replication.StreamID{1, 3} {
		for _, id := range []replication.EntryID{1, entries, entries + 1} {
			c, err := s.newCursor(s.db, stream, id, format.LastEntryID)
			if err != nil {
				t.Fatal(err)
			}
			if found := c.first(); found != (id <= entries) {
				t.Errorf("entry %d of stream %d: found %v, %v", id, stream, found, c.err)
			}
			if read := c.it.Stats().InternalStats.BlockBytes; read > 1<<20 {
				t.Errorf("%d bytes were read for entry %d of stream %d", read, id, stream)
			}
			if err := c.it.Close(); err != nil {
				t.Fatal(err)
			}
		}
	}
}
