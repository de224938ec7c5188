package keys

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/keys/fanout"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// Config configures an index. All but Logger, Batch and CacheBytes are required.
type Config struct {
	Self    replication.NodeID
	Engine  *engine.Engine
	Storage node.Storage // the engine's; it is only read
	Dir     segment.Dir  // the index removes all other files from it
	Logger  *slog.Logger

	// Batch is how many new entries of a stream are indexed without delay; 0 is 1024. The other sizes follow from it.
	Batch int
	// CacheBytes is the memory for blocks of the segments; 0 keeps none.
	CacheBytes int
}

const (
	// roundPause is the time between two rounds over the streams that have changed. It makes segments larger when
	// entries come fast.
	roundPause = 20 * time.Millisecond
	// surveyPause is the time from a change of the catalog to the next look at it, which visits all streams with a key.
	surveyPause = 250 * time.Millisecond
)

// Index is the index of all streams on one node. Any goroutine may call it.
type Index struct {
	cfg     Config
	catalog *catalog.Catalog
	fetches chan struct{} // one element for each fetch at work
	closing context.Context
	stop    context.CancelFunc
	running sync.WaitGroup
	signal  chan struct{} // woken is not empty

	blocks    segment.Blocks
	followers fanout.Hub

	mu      sync.Mutex // guards what follows
	streams map[replication.StreamID]*stream
	imports map[replication.StreamID]*stream // see Import
	woken   map[replication.StreamID]bool    // the streams that the next round visits
}

// Open returns an index that keeps the streams which have a key, and of which the catalog makes this node a member.
// Close it before the engine.
func Open(cfg Config, c *catalog.Catalog) *Index {
	x := newIndex(cfg)
	x.catalog = c
	x.running.Go(func() { x.run(c) })
	return x
}

func newIndex(cfg Config) *Index {
	cfg.Batch = cmp.Or(cfg.Batch, 1024)
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	x := &Index{cfg: cfg, signal: make(chan struct{}, 1), woken: make(map[replication.StreamID]bool)}
	x.fetches, x.imports = make(chan struct{}, fetchesAtOnce), make(map[replication.StreamID]*stream)
	x.closing, x.stop = context.WithCancel(context.Background())
	x.blocks = segment.NewBlocks(cfg.CacheBytes)
	x.load()
	return x
}

// Close stops building. Look-ups go on working as long as the engine does.
func (x *Index) Close() {
	x.stop()
	x.running.Wait()
}

// load takes over the files of the last run, and removes those that are of no use.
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
	x.streams = make(map[replication.StreamID]*stream)
	for _, s := range found {
		if x.streams[s.Stream] == nil {
			x.streams[s.Stream] = &stream{index: x, id: s.Stream, column: s.Column}
			x.wake(s.Stream)
		}
		x.streams[s.Stream].add(s)
	}
}

func (x *Index) remove(name string) {
	if err := x.cfg.Dir.Remove(name); err != nil {
		x.cfg.Logger.Debug("cannot remove a file of the index of keys", "error", err) // the next start tries again
	}
}

// run makes the rounds.
func (x *Index) run(c *catalog.Catalog) {
	select {
	case <-c.CaughtUp(): // an old catalog lacks streams, whose files would be removed
	case <-x.closing.Done():
		return
	}
	var changed <-chan struct{}
	for survey := time.After(0); ; {
		select {
		case <-survey:
			changed = c.Watch()
			x.keep(x.wanted(x.snapshotAfterImports()))
			x.wakeArchived(c.Snapshot())
		case <-changed:
			changed, survey = nil, time.After(surveyPause)
		case <-x.signal:
			x.round()
			select {
			case <-time.After(roundPause):
			case <-x.closing.Done():
			}
		case <-x.closing.Done():
			return
		}
	}
}

// wanted returns the key column of each stream that this node should index.
func (x *Index) wanted(s *state.Snapshot) map[replication.StreamID]int {
	columns := make(map[replication.StreamID]int)
	for d := range s.Keyed() {
		if column, keyed := d.Schema.KeyIndex(); keyed && d.Config.Has(x.cfg.Self) {
			columns[d.ID] = column
		}
	}
	return columns
}

// wakeArchived has the archived streams visited. Their trims and uploads change only the catalog, not the replica.
func (x *Index) wakeArchived(s *state.Snapshot) {
	for id, indexed := range x.streams { // only this goroutine changes the map
		if d, _ := s.StreamByID(id); d.Archived != indexed.archived {
			indexed.archived = d.Archived
			x.wake(id)
		}
	}
}

// keep begins to index the streams in columns, and removes the files of all others.
func (x *Index) keep(columns map[replication.StreamID]int) {
	for id, s := range x.streams { // only this goroutine changes the map
		if column, ok := columns[id]; !ok || column != s.column {
			x.set(id, nil)
			s.retain(func(segment.Segment) bool { return false })
		}
	}
	for id, column := range columns {
		if x.streams[id] == nil {
			x.set(id, &stream{index: x, id: id, column: column})
			x.wake(id)
		}
	}
}

func (x *Index) set(id replication.StreamID, s *stream) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.streams[id] = s
	if s == nil {
		delete(x.streams, id)
	}
}

// stream returns nil if a stream is not indexed here.
func (x *Index) stream(id replication.StreamID) *stream {
	x.mu.Lock()
	defer x.mu.Unlock()
	return cmp.Or(x.streams[id], x.imports[id])
}

// wake makes the next round visit a stream.
func (x *Index) wake(id replication.StreamID) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.woken[id] = true
	select {
	case x.signal <- struct{}{}:
	default:
	}
}

// round visits the streams that were woken.
func (x *Index) round() {
	x.mu.Lock()
	woken := x.woken
	x.woken = make(map[replication.StreamID]bool)
	x.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(woken)) {
		if s := x.streams[id]; s != nil && x.closing.Err() == nil { // only this goroutine changes the map
			s.visit()
		}
	}
}

// Indexed returns the entry up to which this node has indexed a stream; 0 if it has no index of it.
func (x *Index) Indexed(id replication.StreamID) replication.EntryID {
	if s := x.stream(id); s != nil {
		return lastOf(s.list()).ID
	}
	return 0
}
