package engine

import (
	"cmp"
	"context"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// Picker reads scattered entries of this node's replica, many with one iterator of the store. It is a shortcut that
// knows no errors: it stops before an entry that is large, trimmed, damaged or not here. The caller reads that entry with
// a Scanner, which asks a member or the archive, reports the damage, or says what is wrong. One goroutine uses it.
type Picker struct {
	engine   *Engine
	req      ReadRequest
	count    int // the most entries of the next pick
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

// Pick returns the entries with the first of some ids, perhaps none. The ids must be in the order of the request. The
// entries are valid until the next call.
func (p *Picker) Pick(ctx context.Context, ids []replication.EntryID) []replication.Entry {
	e := p.engine
	if p.batch.Size() >= maxPickBytes && !p.req.Follow { // a long look-up yields to appends, as a long scan does
		p.throttle.Wait(ctx, e.cfg.Clock, e.node.WritePressure(), e.node.Headroom(maxPickBytes))
	}
	ids = ids[:min(len(ids), p.count)]
	run := p.localRun(ids[0], ids[len(ids)-1])
	if ids[0] < run.From || ids[0] > run.To || e.closing.Err() != nil {
		return nil
	}
	p.count, p.throttle.Since = min(4*p.count, maxPageEntries), e.cfg.Clock.Now()
	p.batch.Reset()
	if p.batch.Entries == nil {
		p.batch.Entries = make([]replication.Entry, 0, len(ids))
	}
	if p.req.Memory != nil {
		run.Gate = smallOnly{}
		turn.Step(ctx)
	}
	it := e.cfg.Storage.Scan(run)
	defer it.Close() // each entry that was picked has been checked
	for _, id := range ids {
		if p.batch.Size() >= maxPickBytes || !skipTo(it, id) {
			break
		}
		p.batch.Add(it.Entry())
	}
	return p.batch.Entries
}

// Rest frees the entries of the last pick before a wait, unless they are few.
func (p *Picker) Rest() {
	if p.batch.Capacity() > firstPageBytes {
		p.batch = store.Batch{}
	}
}

// localRun returns the committed entries between start and end that the replica holds, up to its first gap.
func (p *Picker) localRun(start, end replication.EntryID) node.ScanRequest {
	run := node.ScanRequest{Stream: p.req.Stream, Descending: p.req.Descending}
	replica, hosted := p.engine.node.Progress(p.req.Stream)
	if !hosted || replica.Gone() {
		return emptyRun(run)
	}
	run.From, run.To = max(min(start, end), replica.First()), min(max(start, end), replica.Commit())
	return run.WithoutGaps(replica.Gaps())
}

// seeker is a scanner of the local store, which moves to an entry without reading those before it.
type seeker interface {
	SkipTo(id replication.EntryID) bool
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
