package engine

import (
	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/replication"
)

const (
	// partBytes is the intended size of a Part. It is larger than a page. The store copies a whole pack of consecutive
	// entries faster than a piece of one, and each part begins and ends in the middle of a pack. A part whose entries
	// turn out to exceed maxPartBytes is not read.
	partBytes    = 2 * maxPageBytes
	maxPartBytes = 2 * partBytes
	// minPartEntries keeps large entries out of parts, since the sizes of a few entries say little about the next
	// ones.
	minPartEntries = 16
)

// PartLength returns how many of the next entries should make a part, judging by the last page. It returns 0 if the
// scanner should read them itself: they are not on this node, or the scan has to pause for appends.
func (r Range) PartLength() int64 {
	s, node := r.scan, r.scan.engine.node
	if s.err != nil || s.archived != nil || s.isHidden() || s.engine.closing.Err() != nil ||
		node.WritePressure() > 0 || node.Headroom(maxPageBytes) > 0 {
		return 0
	}
	length := partBytes * len(s.page.Entries) / max(s.page.Size(), 1)
	if here, err := s.localRun(); err != nil || here.From > here.To || length < minPartEntries {
		return 0
	}
	return int64(length)
}

// Appending reports whether this node has stored new entries lately.
func (e *Engine) Appending() bool { return e.node.Appending() }

// Part reads entries of a Range ahead of its scanner, so that several goroutines can share a long scan. One goroutine
// at a time uses a Part. It reads only this node's replica, and leaves all failures to the scanner.
type Part struct {
	scan  scanner  // only for localRun
	whole *scanner // only for loaded and bypassesCache
	batch store.Batch
}

// NewPart returns a reader for parts of the range.
func (r Range) NewPart() *Part {
	return &Part{scan: scanner{engine: r.scan.engine, req: r.scan.req, commit: r.scan.commit}, whole: r.scan}
}

// Read returns all of the entries from..to in the scanner's direction, or nil. They are valid until the next call.
func (p *Part) Read(from, to replication.EntryID) []replication.Entry {
	p.scan.low, p.scan.high = from, to
	run, err := p.scan.localRun()
	if err != nil || run.From != from || run.To != to {
		return nil
	}
	b, count := &p.batch, int(to-from+1)
	b.Reset()
	b.Reserve(count, partBytes+partBytes/8)
	run.Gate, run.Uncached = smallOnly{}, p.whole.bypassesCache()
	it := p.scan.engine.cfg.Storage.Scan(run)
	packs, hasPacks := it.(packScanner)
	for want := firstOf(run); it.Next() && it.Entry().ID == want && b.Size()+len(it.Entry().Data) < maxPartBytes; {
		b.Add(it.Entry())
		if hasPacks {
			packs.AddPack(b, maxPartBytes)
		}
		want = after(run, b.Entries[len(b.Entries)-1].ID)
	}
	if it.Close() != nil || len(b.Entries) != count || p.scan.req.Pin.Check() != nil {
		return nil
	}
	p.whole.loaded.Add(int64(b.DataSize()))
	return b.Entries
}
