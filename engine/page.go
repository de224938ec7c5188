package engine

import (
	"context"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/internal/idle"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// Pages start small, for a reader that wants only one entry. They grow until opening an iterator costs little
// compared with reading the entries, but still fit into a processor's cache.
const (
	firstPageBytes = 16 << 10
	maxPageBytes   = 256 << 10
	// maxFollowPageBytes is the limit for a read that follows a stream. It is low because a node may have thousands of
	// such reads.
	maxFollowPageBytes = 128 << 10
	maxPageEntries     = 8192
	// firstPageEntries is the initial capacity of the first page, in entries.
	firstPageEntries = 128
)

// page is a run of entries that were copied out of the store. No iterator stays open between two pages. For as long
// as the reader paused, an open iterator would keep deleted files on the disk, and would keep the store from closing.
type page struct {
	store.Batch
	at    int // index of the next entry to take
	bytes int // size limit of the next page
	limit int // size limit of every page
	few   int // how many entries the reader needs at a time; 0 is as many as fit

	memory *admission
	shelf  idle.Buffer[store.Batch]
}

// packScanner is a scanner of the local store, which copies many entries at a time.
type packScanner interface {
	AddPack(b *store.Batch, size int)
}

func (p *page) empty() bool { return p.at == len(p.Entries) }

// pop returns the next entry if it is id, else nil.
func (p *page) pop(id replication.EntryID) *replication.Entry {
	if p.empty() || p.Entries[p.at].ID != id {
		return nil
	}
	p.at++
	return &p.Entries[p.at-1]
}

// rest takes all remaining entries.
func (p *page) rest() []replication.Entry {
	rest := p.Entries[p.at:]
	p.at = len(p.Entries)
	return rest
}

// load fills p with the first entries of run that follow each other without a hole. If an
// error comes after the first entry, the load of the next page returns it.
func (p *page) load(storage node.Storage, run node.ScanRequest) error {
	run = shorten(run, p.count())
	run.Gate = p.memory
	it := storage.Scan(run)
	p.fill(it, run)
	err := it.Err()
	if cerr := it.Close(); err == nil {
		err = cerr
	}
	if len(p.Entries) > 0 {
		return nil
	}
	return err
}

// shorten returns the first count entries of run, in its direction.
func shorten(run node.ScanRequest, count int) node.ScanRequest {
	others := replication.EntryID(count - 1)
	if run.Descending {
		run.From = max(run.From, run.To-min(run.To, others))
	} else {
		run.To = min(run.To, run.From+others)
	}
	return run
}

// shelve lets the garbage collector free the memory of a consumed page, unless the page is small. The next fill
// reuses the memory if it has not been collected yet. Memory that was allocated for a large entry is never reused.
func (p *page) shelve() {
	switch size := p.Capacity(); {
	case size > 4*maxPageBytes:
		p.Batch, p.at = store.Batch{}, 0
	case size > firstPageBytes:
		p.shelf.Put(&p.Batch)
		p.at = 0
	}
}

// hasRoom reports whether the page may take another entry. To grow beyond firstPageBytes, the page needs a grant of
// memory (read_memory.go).
func (p *page) hasRoom() bool {
	size := p.Size()
	return size < firstPageBytes || (size < p.bytes && p.memory.admitsAhead(2*p.limit))
}

// receive is like load, for the scan of a member. If ctx ends first, the entries keep arriving, and the next call takes
// them. A follower interrupts its read for each heartbeat, so a large entry on a slow link would otherwise never arrive.
func (p *page) receive(ctx context.Context, m *memberScan, run node.ScanRequest) error {
	m.reader.Store(&ctx)
	if m.filled == nil {
		next, filled := *p, make(chan page, 1)
		p.Batch, p.at, m.filled = store.Batch{}, 0, filled
		go func() {
			next.fill(m.scan, run)
			filled <- next
		}()
	}
	select {
	case *p = <-m.filled:
		m.filled = nil
	case <-ctx.Done():
		return ctx.Err()
	}
	if len(p.Entries) > 0 {
		return nil
	}
	return m.scan.Err()
}

// fill copies the entries of run from the scanner into p, until an entry is missing or p is full.
func (p *page) fill(it node.Scanner, run node.ScanRequest) {
	p.bytes = max(firstPageBytes, min(p.bytes*4, p.limit))
	count := p.count()
	if p.Entries == nil {
		p.shelf.Take(&p.Batch)
	}
	p.Reset()
	p.at, p.few = 0, 0
	if p.Entries == nil {
		p.Entries = make([]replication.Entry, 0, min(count, int(run.To-run.From)+1, firstPageEntries))
	}
	packs, hasPacks := it.(packScanner)
	want := firstOf(run)
	for len(p.Entries) < count && p.hasRoom() && it.Next() && it.Entry().ID == want {
		p.Add(it.Entry())
		if hasPacks {
			packs.AddPack(&p.Batch, p.bytes)
		}
		want = after(run, p.Entries[len(p.Entries)-1].ID)
	}
}

// count is the limit of entries for the next page.
func (p *page) count() int {
	if p.few > 0 {
		return min(p.few, maxPageEntries)
	}
	return maxPageEntries
}

// firstOf returns the first entry of run, in its direction.
func firstOf(run node.ScanRequest) replication.EntryID {
	if run.Descending {
		return run.To
	}
	return run.From
}

// after returns the entry that follows id in the direction of run.
func after(run node.ScanRequest, id replication.EntryID) replication.EntryID {
	if run.Descending {
		return id - 1
	}
	return id + 1
}
