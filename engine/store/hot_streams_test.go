package store

import (
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/replication"
)

// Each hot stream must have its own tables: a shared one would be written again whenever
// more entries of the first stream arrive. Streams with few entries share tables, or there
// would be too many.
func TestTablesOfHotStreams(t *testing.T) {
	s, err := Open(Config{Dir: "data", FS: vfs.NewMem(), MemTableBytes: defaultFileBytes / 2})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}()
	hot := []replication.StreamID{3, 20}
	// write adds entries to 20 streams. For each new table it returns the first and the
	// last stream.
	write := func(from, to replication.EntryID) (tables [][2]replication.StreamID) {
		t.Helper()
		for id := from; id <= to; id++ {
			for stream := replication.StreamID(1); stream <= 20; stream++ {
				data := make([]byte, 100)
				if slices.Contains(hot, stream) {
					data = make([]byte, 50_000)
				}
				w := replication.Write{Stream: stream, Entries: []replication.Entry{{ID: id, Term: 1, Data: data}}}
				if _, err := s.Apply([]replication.Write{w}, false); err != nil {
					t.Fatal(err)
				}
			}
		}
		if err := s.Checkpoint(); err != nil {
			t.Fatal(err)
		}
		levels, err := s.db.SSTables()
		if err != nil {
			t.Fatal(err)
		}
		for _, table := range slices.Concat(levels...) {
			low, high := table.Smallest.UserKey, table.Largest.UserKey
			if id, ok := format.EntryOfKey(low); ok && id >= from {
				first, _ := format.StreamOfPrefix(low)
				last, _ := format.StreamOfPrefix(high)
				tables = append(tables, [2]replication.StreamID{first, last})
			}
		}
		slices.SortFunc(tables, func(a, b [2]replication.StreamID) int { return int(a[0]) - int(b[0]) })
		return tables
	}
	write(1, 50) // more than a memtable: now the hot streams are known
	if got, want := write(51, 55), [][2]replication.StreamID{{1, 2}, {3, 3}, {4, 19}, {20, 20}}; !slices.Equal(got, want) {
		t.Fatalf("the tables are of the streams %v, want %v", got, want)
	}
}
