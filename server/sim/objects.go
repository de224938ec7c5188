package sim

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// verifyLocked records that another node has read an object back. From then on the object is verified, and counts as a
// copy of its entries.
func (l *ledger) verifyLocked(b *blob) {
	_, name, ok := b.maybeEntries()
	if !ok || b.verified || l.store.shared[b.address] != b {
		return
	}
	b.verified = true
	for r := l.records[name.Chain]; r != nil && r.ID >= name.First; r = l.parentLocked(r) {
		r.objects = append(r.objects, b)
	}
}

// archivedAt reports whether a verified object has the entry, at an address with some prefix.
func (r *record) archivedAt(prefix string) bool {
	return slices.ContainsFunc(r.objects, func(b *blob) bool { return b.verified && strings.HasPrefix(b.address, prefix) })
}

// passLocked records that a replica has dropped its entries up to r. That counts as an eviction if an entry is
// archived, and as a trim otherwise.
func (l *ledger) passLocked(r *record, now time.Duration) {
	for trim := false; r != nil && !r.trimmed && (trim || r.evicted == 0); r = l.parentLocked(r) {
		trim = trim || r.trimAsked > 0 || !r.archivedAt("")
		r.trimmed = trim
		if !trim {
			r.evicted = now
		}
	}
}

// noteChangeLocked records the trims and drops in an entry of the catalog's log. A trim of evicted entries is visible
// only there, since no replica has those entries any more.
func (l *ledger) noteChangeLocked(h *host, e replication.Entry) {
	_, change, _ := state.DecodeChange(e.Data) // catalogLog reports errors
	if c, ok := change.(*state.StreamDropped); ok {
		l.lineageLocked(c.ID).dropAsked = true
	}
	if c, ok := change.(*state.TablesChanged); ok {
		for _, t := range c.Tables {
			if t.Dropped {
				l.lineageLocked(t.ID).dropAsked = true
			}
		}
	}
	c, ok := change.(*state.StreamArchived)
	if !ok || c.Step != state.ArchiveTrimmed {
		return
	}
	s := l.lineageLocked(c.ID)
	for id := range c.First {
		for _, r := range s.at[id] {
			if r.trimmed || recoveryOf(r.Term) > max(c.Recovered, recoveryOf(s.at[1][0].Term)) {
				continue
			}
			r.trimmed = true
			if r.committedBy > 0 {
				l.deletions = append(l.deletions, deletion{record: r, host: h, at: h.world.now(), trim: true, last: s.last})
			}
		}
	}
}

func (l *ledger) dropAsked(stream replication.StreamID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lineageLocked(stream).dropAsked
}

// addArchived adds the entries that the archive brings to a recovery: the evicted entries, and all entries up to the
// given one.
func (l *ledger) addArchived(kept map[replication.Chain]bool, last replication.Chain) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for r := l.records[last]; r != nil; r = l.parentLocked(r) {
		kept[r.Chain] = true
	}
	for chain, r := range l.records {
		if r.evicted > 0 {
			kept[chain] = true
		}
	}
}

// lostTrim returns the first entry to keep, if the replicas of an archived stream were trimmed and the catalog does
// not know of that trim. Otherwise it returns 0.
func (w *world) lostTrim(d state.Desc) replication.EntryID {
	l, x, living := &w.ledger, d.Extent(), w.living()
	at, _ := w.newest().LocationOf(d)
	_, recovered := w.history.catalogRecovered()
	l.mu.Lock()
	defer l.mu.Unlock()
	first, _ := l.extentLocked(d, living)
	for id := max(first, x.Last.ID+1) - 1; id >= x.First && !x.Empty(); id-- {
		lost := func(r *record) bool {
			return r.trimmed && r.committedBy > 0 && (recovered || id > x.Last.ID || !r.archivedAt(at.URL+"/"))
		}
		if slices.ContainsFunc(l.lineageLocked(d.ID).at[id], lost) {
			return id + 1
		}
	}
	return 0
}

// checkRead reads a stream to its end, and compares the result with the ledger. It returns the error of the read.
func (s *session) checkRead(ctx context.Context, d state.Desc, req engine.ReadRequest) error {
	d, err := s.catalog.AwaitRecovered(ctx, d)
	if err != nil {
		return err
	}
	w, recovered := s.process.host.world, s.engine.Recovered(d.ID)
	req.Stream, req.Config = d.ID, d.Config
	if req.To, err = s.engine.ReadPoint(ctx, d.ID, d.Config); err != nil || req.To < max(1, req.From) {
		return err
	}
	entries, err := collect(ctx, 0)(s.engine.Read(ctx, req))
	if err != nil || s.process.over.Err() != nil || s.engine.Recovered(d.ID) != recovered {
		return err
	}
	if !req.Descending {
		slices.Reverse(entries)
	}
	if err := w.ledger.checkRange(req, entries); err != nil {
		w.fail("readers see one stream", "%s, %+v: %v", s.process, req, err)
	}
	return nil
}

// checkRange checks the result of a read, which is given from its highest entry down.
func (l *ledger) checkRange(req engine.ReadRequest, entries []replication.Entry) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.lineageLocked(req.Stream)
	next := s.at[req.To]
	for _, e := range entries {
		r := l.records[e.Chain]
		if r == nil || !slices.Contains(next, r) || e.ID < req.From || !slices.Equal(e.Data, r.Data) || e.Term != r.Term {
			return fmt.Errorf("entry %v does not belong there", e)
		}
		next = []*record{l.parentLocked(r)}
	}
	for _, r := range next {
		if r != nil && r.ID >= req.From && r.evicted > 0 && !r.trimmed && r.trimAsked == 0 && !s.dropAsked {
			return fmt.Errorf("entry %v is missing, which is only evicted", r.Entry)
		}
	}
	return nil
}

// unarchived lists what the archivers still have to do.
func (w *world) unarchived() (found []string) {
	s, living := w.newest(), w.living()
	a := s.Archive()
	if a.Current == 0 {
		return nil
	}
	if a.Locations[0].ID != a.Current || a.Rival != "" || len(s.Garbage()) > 0 {
		found = append(found, fmt.Sprintf("the archive is at %v, with the rival %q and the garbage %v", a.Locations, a.Rival, s.Garbage()))
	}
	w.ledger.mu.Lock()
	defer w.ledger.mu.Unlock()
	for d := range s.Archived() {
		first, last := w.ledger.extentLocked(d, living)
		if last == nil || last.ID < first {
			continue
		}
		if first < d.Extent().First || d.Local.Age > 0 || d.Local.Bytes > 0 && int64(last.ID+1-first)*entryBytes > d.Local.Bytes {
			found = append(found, fmt.Sprintf("the members of stream %d keep the entries %d..%d: %+v, %+v", d.ID, first, last.ID, d.Local, *d.Archived))
		}
	}
	return found
}

// checkEvicted checks that each evicted entry is in a verified object where the catalog expects it, unless the entry
// was trimmed or its stream dropped. It also checks that no later entry has reused the id.
func (w *world) checkEvicted() error {
	s, l := w.newest(), &w.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.records {
		d, exists := s.StreamByID(r.stream)
		if r.evicted == 0 || !exists || l.streams[r.stream].dropAsked {
			continue
		}
		w.count("eviction")
		if d.Config.Recovered > recoveryOf(r.Term) {
			w.count("eviction and recovery")
		}
		at, _ := s.LocationOf(d)
		if !strings.HasPrefix(r.objects[0].address, at.URL) {
			w.count("moved object")
		}
		if x := d.Extent(); !r.trimmed && r.trimAsked == 0 && (!r.archivedAt(at.URL+"/") || r.ID < x.First || r.ID > x.Last.ID) {
			return fmt.Errorf("entry %v of stream %d was evicted at %v, and is not among %+v at %q", r.Entry, d.ID, r.evicted, x, at.URL)
		}
		for _, other := range l.streams[r.stream].at[r.ID] {
			// If a recovery has lost a committed entry, it may commit an older entry of a survivor under the same id.
			lostBefore := other.evicted == 0 && other.written < r.evicted && recoveryOf(other.committedBy) < recoveryOf(r.committedBy)
			if other.committedBy > 0 && other.Term > r.Term && !lostBefore {
				return fmt.Errorf("entry %v of stream %d was evicted at %v, and %v has its id", r.Entry, d.ID, r.evicted, other.Entry)
			}
		}
	}
	return nil
}

// checkRemovals checks that no object was deleted sooner than archive_delete_after after its trim or drop, and that
// all such objects are deleted by now. An object whose upload was still under way at the time of the trim may remain.
func (w *world) checkRemovals(log *catalogLog) error {
	s, store := w.newest(), &w.ledger.store
	current, _ := s.Archive().Location(s.Archive().Current)
	w.ledger.mu.Lock()
	defer w.ledger.mu.Unlock()
	for _, r := range store.removals {
		if stream, name, ok := r.maybeEntries(); ok && r.only == 0 {
			w.count("deleted leftover")
		} else if ok {
			w.count("deleted object")
			if r.only < name.Last {
				w.count("shortened object")
			}
			if at, cut := log.maybeCut(stream, r.only); !cut || r.at < at+w.weights.archive.deleteAfter {
				return fmt.Errorf("%s is deleted at %v. Trimmed or dropped: %t, at %v", r.address, r.at, cut, at)
			}
		}
	}
	for address, b := range store.shared {
		stream, name, ok := b.maybeEntries()
		if _, waits := s.GarbageOf(stream); !ok || waits || b.damaged || w.mayHaveLost(stream) || !strings.HasPrefix(address, current.URL+"/") {
			continue
		}
		if at, cut := log.maybeCut(stream, name.Last); cut && b.listed < at && at < log.committed(s.Version(), false).at {
			return fmt.Errorf("%s is still there, and was trimmed or dropped at %v", address, at)
		}
	}
	return nil
}

// maybeCut returns the time of the first committed catalog change that trimmed the entry or dropped its stream.
func (l *catalogLog) maybeCut(stream replication.StreamID, id replication.EntryID) (at time.Duration, ok bool) {
	for _, c := range l.changes {
		d, exists := c.snapshot.StreamByID(stream)
		cut := d.Extent().First > id || !exists && c.parent != nil && c.parent.snapshot.Has(stream)
		if cut && c.committedBy > 0 && (!ok || c.at < at) {
			at, ok = c.at, true
		}
	}
	return at, ok
}
