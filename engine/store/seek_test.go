package store_test

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/replication"
)

// fill writes n entries of 1000 bytes to a stream.
func fill(t *testing.T, s *store.Store, stream replication.StreamID, n int, entries func(*storetest.Log, int, int) []replication.Entry) {
	t.Helper()
	w := replication.Write{Stream: stream, State: &replication.State{First: 1}, Entries: entries(&storetest.Log{Term: 1}, n, 1000)}
	if _, err := s.Apply([]replication.Write{w}, false); err != nil {
		t.Fatal(err)
	}
}

// A stream within its limit must not be trimmed for bytes that are not its own, or that it takes only
// for the moment.
func TestSeekSizeCountsNoMore(t *testing.T) {
	const entries, limit = 500, 600_000
	for name, write := range map[string]func(s *store.Store, restart func() *store.Store){
		"not compressed yet": func(s *store.Store, _ func() *store.Store) {
			fill(t, s, 7, 4*entries, (*storetest.Log).Marked)
		},
		"an earlier replica": func(s *store.Store, restart func() *store.Store) {
			fill(t, s, 7, entries, (*storetest.Log).Noise)
			s = restart()
			if err := s.Drop(7); err != nil {
				t.Fatal(err)
			}
			fill(t, s, 7, entries, (*storetest.Log).Noise)
			restart()
		},
		"large entries of a neighbor with as many keys": func(s *store.Store, restart func() *store.Store) {
			small, large := storetest.Log{Term: 1}, storetest.Log{Term: 1}
			for range entries {
				writeSoon(t, s, replication.Write{Stream: 7, Entries: small.Marked(1, 4000)})
				writeSoon(t, s, replication.Write{Stream: 6, Entries: large.Noise(1, 8000)})
			}
			restart()
		},
		"a large entry of the next stream": func(s *store.Store, restart func() *store.Store) {
			fill(t, s, 7, entries, (*storetest.Log).Noise)
			fill(t, s, 8, 1, func(l *storetest.Log, n, _ int) []replication.Entry { return l.Noise(n, limit) })
			restart()
		},
	} {
		config := store.Config{Dir: "data", FS: vfs.NewMem()}
		var s *store.Store
		restart := func() *store.Store {
			if s != nil {
				closeStore(t, s)
			}
			var err error
			if s, err = store.Open(config); err != nil {
				t.Fatal(err)
			}
			return s
		}
		write(restart(), restart)
		if first, err := s.SeekSize(7, 1, entries, limit); first != 1 || err != nil {
			t.Errorf("%s: the first entry within the limit is %d: %v", name, first, err)
		}
		closeStore(t, s)
	}
}

// The newest entries that take a given space must be found in tables and in the log.
func TestSeekSize(t *testing.T) {
	s, err := store.Open(store.Config{Dir: t.TempDir(), MemTableBytes: 64 << 10})
	if err != nil {
		t.Fatal(err)
	}
	defer closeStore(t, s)
	const size, entries = 1000, 400
	for log := (storetest.Log{Term: 1}); log.Prev.ID < entries; {
		p, err := s.Apply([]replication.Write{{Stream: 7, Entries: log.Noise(10, size)}}, true)
		if err == nil {
			err = p.Wait()
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, to := range []int{entries, 250, 10} { // the entries above may not be committed, and must not count
		for _, keep := range []int{0, 1, 20, 100, 200, 300, 1000} {
			first, err := s.SeekSize(7, 1, replication.EntryID(to), uint64(keep*size))
			const slack = 10 // a pack
			kept := to + 1 - int(first)
			if err != nil || kept < 1 || kept > max(1, keep) || kept < min(keep*95/100, to)-slack {
				t.Errorf("%d entries up to %d take the space of %d: %v", kept, to, keep, err)
			}
		}
	}
}
