package keys

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/keys/fanout"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// Config configures an Index. All fields except Logger and the sizes are required.
type Config struct {
	Self    replication.NodeID
	Engine  *engine.Engine
	Storage node.Storage // the engine's storage; the Index only reads it
	Dir     segment.Dir  // the Index removes any file in it that is not a segment
	Logger  *slog.Logger

	// Batch is the number of new entries at which a stream is indexed without delay; 0 is 1024. The package's other
	// sizes are derived from it.
	Batch int
	// CacheBytes is the memory for blocks of the segments; 0 keeps none.
	CacheBytes int
	// NewestBytes is the memory for the values of entries that are not in a segment yet; 0 is 1 MiB.
	NewestBytes int
}

// Index maintains and searches all indexes of all streams on one node. It is safe for concurrent use.
//
// Two background goroutines, the builders, read newly committed entries and write them into segments. An append never
// waits for them, so an index is usually a little behind its stream. Look-ups make up for that by examining the newer
// entries themselves.
//
// For example, a look-up of the key 'a' searches the segments for the hash of 'a'. That yields candidates: the ids of
// the entries that may have the key. The look-up reads those entries from the log, and returns the ones whose key
// really is 'a'.
//
// The log is the only source of truth, so an index needs neither replication nor crash recovery. A segment that is
// missing, damaged or from another history is discarded and built again, and look-ups are only slower meanwhile.
type Index struct {
	cfg     Config
	catalog *catalog.Catalog
	closing context.Context
	stop    context.CancelFunc
	running sync.WaitGroup

	keys, others *builder
	defined      sync.Once // starts the builder for other indexes

	blocks      segment.Blocks
	followers   fanout.Hub
	newestBytes atomic.Int64 // the memory that the windows of all indexes have reserved

	mu      sync.Mutex                         // guards imports, and the maps of the builders
	imports map[replication.StreamID][]*stream // see Import
}

// Open returns an Index, which starts to index the keys of all streams of which this node is a member. Close it
// before the engine.
func Open(cfg Config, c *catalog.Catalog) *Index {
	x := newIndex(cfg)
	x.catalog = c
	x.running.Go(func() { x.keys.run(x.snapshotAfterImports, defineKeys, keysPause) })
	return x
}

func newIndex(cfg Config) *Index {
	cfg.Batch, cfg.NewestBytes = cmp.Or(cfg.Batch, 1024), cmp.Or(cfg.NewestBytes, 1<<20)
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	x := &Index{cfg: cfg, imports: make(map[replication.StreamID][]*stream)}
	x.closing, x.stop = context.WithCancel(context.Background())
	x.blocks = segment.NewBlocks(cfg.CacheBytes)
	x.keys, x.others = newBuilder(x), newBuilder(x)
	x.load()
	return x
}

// Close stops building. Look-ups go on working as long as the engine does.
func (x *Index) Close() {
	x.stop()
	x.running.Wait()
}

// load adopts the segments from before a restart, and removes the files that are of no use.
func (x *Index) load() {
	names, err := x.cfg.Dir.List()
	if err != nil {
		x.cfg.Logger.Warn("cannot list the index of keys, so it is built again", "error", err)
	}
	var found []segment.Segment
	for _, name := range names {
		if s, ok := segment.Parse(name); ok {
			found = append(found, s)
		} else {
			x.remove(name)
		}
	}
	slices.SortFunc(found, func(a, b segment.Segment) int { // the result of a merge comes before its parts
		return cmp.Or(cmp.Compare(a.After.ID, b.After.ID), cmp.Compare(b.Last.ID, a.Last.ID))
	})
	for _, s := range found {
		x.builderOf(s.Index).ensure(s.Stream, s.Index, s.Column).add(s)
	}
}

func (x *Index) remove(name string) {
	if err := x.cfg.Dir.Remove(name); err != nil {
		x.cfg.Logger.Debug("cannot remove a file of the index of keys", "error", err) // the next start tries again
	}
}

func (x *Index) builderOf(index segment.Fingerprint) *builder {
	if index.IsKey() {
		return x.keys
	}
	return x.others
}

// stream returns one index of a stream, or nil if this node does not keep that index.
func (x *Index) stream(id replication.StreamID, index segment.Fingerprint) *stream {
	x.mu.Lock()
	defer x.mu.Unlock()
	if s := x.builderOf(index).findLocked(id, index); s != nil {
		return s
	}
	for _, s := range x.imports[id] {
		if s.fingerprint == index {
			return s
		}
	}
	return nil
}

// wake makes the builders visit all indexes of a stream.
func (x *Index) wake(id replication.StreamID) {
	x.keys.wake(id)
	x.others.wake(id)
}

// Progress is how far one node has built an index.
type Progress struct {
	Indexed  replication.EntryID // the last entry that the index covers; 0 if there is none
	Pending  int                 // the number of committed entries in the replica after Indexed
	Behind   bool                // more entries are pending than usually wait for the next segment
	Bytes    uint64
	Trimmed  uint64 // about how many of Bytes are for trimmed entries, in a file that is still needed
	Evicted  uint64 // about how many of Bytes are for entries that are only in the archive
	Failed   int    // entries whose value could not be computed
	Obstacle string // why the last attempt to extend the index has failed; "" if it has succeeded
}

// bytesBefore estimates how many bytes of a segment are for the entries below id.
func bytesBefore(seg segment.Segment, id replication.EntryID) uint64 {
	if id <= seg.First() {
		return 0
	}
	return uint64(float64(seg.Bytes()) * min(1, float64(id-seg.First())/float64(seg.Len())))
}

// Progress returns how far this node has built an index of a stream.
func (x *Index) Progress(id replication.StreamID, index segment.Fingerprint) (p Progress) {
	var first, local replication.EntryID
	s := x.stream(id, index)
	replica, hosted := x.cfg.Engine.Progress(id)
	if hosted {
		local = replica.First()
		first = x.cfg.Engine.Tiers.First(id, local)
	}
	if s != nil {
		if err := s.failure.Load(); err != nil {
			p.Obstacle = (*err).Error()
		}
		for _, seg := range s.list() {
			p.Indexed, p.Bytes, p.Failed = seg.Last.ID, p.Bytes+seg.Bytes(), p.Failed+seg.Failures.Count
			trimmed := bytesBefore(seg, first)
			p.Trimmed, p.Evicted = p.Trimmed+trimmed, p.Evicted+bytesBefore(seg, max(first, local))-trimmed
		}
	}
	if hosted {
		p.Pending = span{max(p.Indexed+1, first), replica.Commit()}.len()
	}
	p.Behind = s == nil || !hosted || p.Pending > x.cfg.Batch || (p.Pending > x.cfg.Batch/fewest && !s.caughtUp.Load())
	return p
}
