package engine

import (
	"cmp"
	"context"
	"slices"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/engine/store/format"
	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// Picker reads scattered entries of this node's replica, from a cache (package packcache) or with one iterator of the
// store. It is a fast path that never returns an error. It simply stops before an entry that is large, trimmed, damaged
// or not on this node. The caller reads that entry with a Scanner, which can ask a member or the archive, and reports
// what is wrong. One goroutine uses a Picker.
type Picker struct {
	engine   *Engine
	req      ReadRequest
	count    int // how many entries the next pick may return
	batch    store.Batch
	throttle node.Throttle
}

const (
	// firstPickEntries is small, because each entry may cost a read from the disk, and the caller may need only one.
	firstPickEntries = 32
	maxPickBytes     = 64 << 10
)

// NewPicker returns a picker for the Stream, Descending and Few of req.
func NewPicker(e *Engine, req ReadRequest) Picker {
	return Picker{engine: e, req: req, count: min(cmp.Or(req.Few, firstPickEntries), firstPickEntries)}
}

// Pick returns the entries for a prefix of ids. That prefix may be empty. The ids must be in the order of the request.
// The entries are valid until the next call.
func (p *Picker) Pick(ctx context.Context, ids []replication.EntryID) []replication.Entry {
	e := p.engine
	if p.batch.Size() >= maxPickBytes && !p.req.Follow { // a long look-up yields to appends, as a long scan does
		p.throttle.Wait(ctx, e.cfg.Clock, e.node.WritePressure(), e.node.Headroom(maxPickBytes))
	}
	if p.req.Memory != nil {
		turn.Step(ctx)
	}
	return p.pickNow(ids, maxPickBytes)
}

// pickNow is like Pick, but never waits. It stops once the entries reach the given number of bytes.
func (p *Picker) pickNow(ids []replication.EntryID, bytes int) []replication.Entry {
	e := p.engine
	ids = ids[:min(len(ids), p.count)]
	replica, hosted := e.node.Progress(p.req.Stream)
	if !hosted || replica.Gone() || e.closing.Err() != nil {
		return nil
	}
	source := p.newSource(replica, ids[0], ids[len(ids)-1])
	defer source.close()
	if !source.has(ids[0]) {
		return nil
	}
	p.count, p.throttle.Since = min(4*p.count, maxPageEntries), e.cfg.Clock.Now()
	p.batch.Reset()
	if p.batch.Entries == nil {
		p.batch.Entries = make([]replication.Entry, 0, len(ids))
	}
	if p.req.Memory != nil {
		source.run.Gate = smallOnly{}
	}
	var cached [firstPickEntries][]byte
	for some := range slices.Chunk(ids, len(cached)) {
		e.packs.Find(source.edition, some, cached[:])
		for i, id := range some {
			if p.batch.Size() >= bytes || !source.has(id) {
				return p.batch.Entries
			}
			if !p.addCached(id, cached[i]) && !source.addTo(&p.batch, id) {
				return p.batch.Entries
			}
		}
	}
	return p.batch.Entries
}

// addCached adds an entry from the cache of packs, and returns false if its value is nil or damaged.
func (p *Picker) addCached(id replication.EntryID, value []byte) bool {
	var entry replication.Entry
	if value == nil || format.DecodeEntry(&entry, id, value) != nil || entry.Check() != nil {
		return false
	}
	p.batch.Add(&entry)
	return true
}

// Rest frees the entries of the last pick, unless they take little memory. Call it before a wait.
func (p *Picker) Rest() {
	if p.batch.Capacity() > firstPageBytes {
		p.batch = store.Batch{}
	}
}

// pickSource is the replica as one pick sees it.
type pickSource struct {
	engine  *Engine
	edition node.Edition
	run     node.ScanRequest // the committed entries of the pick that the replica holds, up to its first gap
	// cacheable is the range of entries that may be cached under this edition, which identifies a version of the
	// replica's committed entries. It is empty for a replica with gaps, which will soon have another edition.
	cacheable Bounds

	scan    node.Scanner        // nil until an entry is not cached
	offered replication.EntryID // the end of the last pack that was offered to the cache
}

func (p *Picker) newSource(replica *node.Progress, start, end replication.EntryID) pickSource {
	s := pickSource{engine: p.engine, edition: replica.Edition()}
	held := Bounds{First: replica.First(), Commit: replica.Commit()}
	gaps := replica.Gaps()
	s.run = node.ScanRequest{Stream: p.req.Stream, Descending: p.req.Descending,
		From: max(min(start, end), held.First), To: min(max(start, end), held.Commit)}.WithoutGaps(gaps)
	if len(gaps) == 0 {
		s.cacheable = held
	}
	return s
}

func (s *pickSource) has(id replication.EntryID) bool { return s.run.From <= id && id <= s.run.To }

// addTo adds an entry from the store to a batch, and returns false if it cannot read it.
func (s *pickSource) addTo(b *store.Batch, id replication.EntryID) bool {
	if s.scan == nil {
		s.scan = s.engine.cfg.Storage.Scan(s.run)
	}
	if !skipTo(s.scan, id) {
		return false
	}
	b.Add(s.scan.Entry())
	if local, ok := s.scan.(seeker); ok {
		s.offer(local.Pack())
	}
	return true
}

func (s *pickSource) offer(pack format.Pack, closed bool) {
	if closed && pack.Last != s.offered && pack.First() >= s.cacheable.First && pack.Last <= s.cacheable.Commit {
		s.offered = pack.Last
		s.engine.packs.Offer(s.edition, pack)
	}
}

func (s *pickSource) close() {
	if s.scan != nil {
		s.scan.Close() // each entry that was picked has been checked
	}
}

// seeker is a scanner of the local store, which moves to an entry without reading those before it.
type seeker interface {
	SkipTo(id replication.EntryID) bool
	Pack() (_ format.Pack, closed bool)
}

// skipTo moves a scan on to an entry, and returns false if it does not find it.
func skipTo(it node.Scanner, id replication.EntryID) bool {
	if s, ok := it.(seeker); ok {
		return s.SkipTo(id)
	}
	for it.Next() {
		if it.Entry().ID == id {
			return true
		}
	}
	return false
}
