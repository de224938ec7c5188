package store_test

import (
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/engine/store/storetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// The sizes of a workload's store are 1/256 of the defaults.
const (
	memTable  = 256 << 10
	usualFile = 32 << 10

	entryOverhead = 38
)

// workload drives a store as a node would, in simulated time, and checks its bounds.
type workload struct {
	t       *testing.T
	random  *rand.Rand
	disk    vfs.FS
	reads   atomic.Int64 // of the disk
	store   *store.Store
	streams []*loadedStream // including the dropped ones

	flushes   int64 // that the store has to make since its last start
	done      bool
	unchecked int // bytes appended since the last check
}

// loadedStream is what a workload knows of a stream.
type loadedStream struct {
	id      replication.StreamID
	log     storetest.Log
	sizes   []int // of the entries that are not trimmed
	bytes   int   // their sum
	dropped bool
}

func (s *loadedStream) first() replication.EntryID {
	return s.log.Prev.ID + 1 - replication.EntryID(len(s.sizes))
}

func newWorkload(t *testing.T, seed uint64, flushes int64) *workload {
	w := &workload{t: t, random: rand.New(rand.NewPCG(seed, 0)), flushes: flushes}
	w.disk = storetest.NewQuota(observed(vfs.NewMem(), func(op errorfs.Op) {
		if op.Kind == errorfs.OpFileReadAt {
			w.reads.Add(1)
		}
	}), 1<<40)
	w.open()
	return w
}

func (w *workload) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *workload) open() {
	s, err := store.Open(store.Config{Dir: "data", FS: w.disk, MinFree: 16 * memTable, CacheBytes: 4 * memTable, FileBytes: usualFile})
	w.must(err)
	w.store = s
	ids, err := s.Streams()
	w.must(err)
	for _, id := range ids {
		_, _, err := s.Load(id)
		w.must(err)
	}
}

func (w *workload) restart() {
	w.must(w.store.Checkpoint())
	w.flushes -= w.store.Metrics().Flush.Count
	w.must(w.store.Close())
	w.open()
}

func (w *workload) continues() bool { return !w.done }

func (w *workload) between(low, high int) int { return low + w.random.IntN(high-low+1) }

func (w *workload) pick(streams []*loadedStream) *loadedStream {
	return streams[w.random.IntN(len(streams))]
}

// write fails if the store holds the write back for an hour. Compactions take no simulated time.
func (w *workload) write(write replication.Write) {
	s := w.store
	defer time.AfterFunc(time.Hour, func() { s.Fail(errors.New("a write hangs")) }).Stop()
	_, err := s.Apply([]replication.Write{write}, false)
	w.must(err)
}

func (w *workload) create() *loadedStream {
	s := &loadedStream{id: replication.StreamID(len(w.streams) + 1)}
	w.streams = append(w.streams, s)
	w.host(s)
	return s
}

func (w *workload) createMany(n int) (streams []*loadedStream) {
	for range n {
		streams = append(streams, w.create())
	}
	return streams
}

// host gives a stream an empty replica.
func (w *workload) host(s *loadedStream) {
	*s = loadedStream{id: s.id, log: storetest.Log{Term: 1}}
	w.write(replication.Write{Stream: s.id, State: inTerms(1)})
}

func (w *workload) drop(s *loadedStream) {
	*s = loadedStream{id: s.id, dropped: true}
	w.must(w.store.Drop(s.id))
}

func (w *workload) append(s *loadedStream, entries, size int) {
	commit := s.log.Prev.ID
	w.write(replication.Write{Stream: s.id, Entries: s.log.Noise(entries, size), Commit: commit})
	size += entryOverhead
	for range entries {
		s.sizes = append(s.sizes, size)
	}
	s.bytes += entries * size
	w.unchecked += entries * size
	if w.unchecked >= memTable/2 {
		w.unchecked = 0
		w.idle(time.Second)
		w.checkLevels()
	}
}

// load appends about so many bytes.
func (w *workload) load(s *loadedStream, bytes int) {
	for end := s.bytes + bytes; s.bytes < end; {
		w.append(s, 4, w.between(1000, 3000))
	}
}

// trim leaves so many bytes of a stream, but at least its last two entries, by which Load checks the chain.
func (w *workload) trim(s *loadedStream, keep int) {
	for s.bytes > keep && len(s.sizes) > 2 {
		s.bytes, s.sizes = s.bytes-s.sizes[0], s.sizes[1:]
	}
	state := inTerms(1)
	state.First, state.Base.ID = s.first(), s.first()-1
	w.write(replication.Write{Stream: s.id, State: state, Below: s.first()})
}

// idle lets time pass, and the store's background work end.
func (w *workload) idle(d time.Duration) {
	w.store.CheckSpace()
	<-time.After(d)
	synctest.Wait()
}

// checkLevels checks the bounds that hold at all times. A read opens an iterator for each level and sublevel.
func (w *workload) checkLevels() {
	m := w.store.Metrics()
	w.done = m.Flush.Count >= w.flushes
	if m.ReadAmp() > 50 || m.Levels[0].TablesCount > 2500 || m.MemTable.Size+m.MemTable.ZombieSize > 6*memTable {
		w.t.Fatalf("level 0 or the memtables have grown too far:\n%v", m)
	}
}

// checkAtRest checks what remains after a quiet hour.
func (w *workload) checkAtRest() {
	for range 60 {
		w.idle(time.Minute)
	}
	var streams, bytes, reads int
	for _, s := range w.streams {
		if !s.dropped {
			streams, bytes = streams+1, bytes+s.bytes
		}
		if len(s.sizes) > 0 {
			reads = max(reads, w.costOfRead(s, s.first()), w.costOfRead(s, s.log.Prev.ID))
		}
	}
	m := w.store.Metrics()
	for _, bound := range []struct {
		what      string
		got, most int
	}{
		{"bytes on the disk", int(w.store.Size()), bytes*5/4 + 16*memTable},
		// A load may end just before the merger's next pass, which waits for a small file for each usualFile on the disk.
		{"files", int(m.Total().TablesCount) + int(m.BlobFiles.LiveCount), 5*bytes/usualFile + 400},
		{"streams in memory", w.store.StreamsInMemory(), streams + 500},
		{"reads of the disk for an entry", reads, 200},
	} {
		w.t.Logf("%s: %d of at most %d", bound.what, bound.got, bound.most)
		if bound.got > bound.most {
			w.t.Errorf("too many %s for %d bytes in %d streams:\n%v", bound.what, bytes, streams, m)
		}
	}
	w.restart()
	for _, s := range w.streams {
		w.checkEntries(s)
	}
}

func (w *workload) costOfRead(s *loadedStream, id replication.EntryID) int {
	before := w.reads.Load()
	_, err := storetest.Collect(w.store.Scan(node.ScanRequest{Stream: s.id, From: id, To: id}))
	w.must(err)
	return int(w.reads.Load() - before)
}

func (w *workload) checkEntries(s *loadedStream) {
	entries, err := storetest.Collect(w.store.Scan(node.ScanRequest{Stream: s.id, To: storetest.AllEntries}))
	w.must(err)
	if n := len(entries); n != len(s.sizes) || n > 0 && entries[n-1].Position() != s.log.Prev {
		w.t.Errorf("stream %d has the entries %s, want %d..%d", s.id, storetest.Ranges(entries), s.first(), s.log.Prev.ID)
	}
}
