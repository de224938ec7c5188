package state

import (
	"slices"

	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/replication"
)

// LostRange is a range First..Last of entries of an archived stream that an operator has abandoned. Reads of these
// entries fail, whatever the archive contains. The other fields let objects, indexes and backups continue after the
// range. Backups store a LostRange as JSON.
type LostRange struct {
	First, Last replication.EntryID
	Chain       replication.Chain `json:",string"` // the chain value of entry Last
	Until       int64             // an upper bound on the entries' append times, in µs since 1970
	// Grown says that the range was extended, so some of its entries may have been appended after its earlier entries
	// were abandoned.
	Grown bool `json:",omitempty"`
}

// End returns the last entry, without its term.
func (r LostRange) End() api.Mark {
	return api.Mark{Position: replication.Position{ID: r.Last, Chain: r.Chain}, AppendedAt: r.Until}
}

// LostRanges is a sorted list of ranges that neither overlap nor touch, and contain no trimmed entries. It is never
// changed in place.
type LostRanges []LostRange

// LostRangesMax limits the LostRanges of a stream.
const LostRangesMax = 1024

// Lost returns the abandoned entries of d.
func (d Desc) Lost() LostRanges {
	if d.Archived == nil {
		return nil
	}
	return d.Archived.Lost
}

// With returns the ranges with the entries first..last added.
func (l LostRanges) With(first replication.EntryID, last api.Mark) LostRanges {
	var before, after LostRanges
	added := LostRange{First: first, Last: last.ID, Chain: last.Chain, Until: last.AppendedAt}
	for _, r := range l {
		switch {
		case r.Last+1 < added.First:
			before = append(before, r)
		case r.First > added.Last+1:
			after = append(after, r)
		case r.Last > added.Last:
			added = LostRange{min(r.First, added.First), r.Last, r.Chain, r.Until, r.Grown || added.Grown}
		default:
			added.First = min(r.First, added.First)
			added.Grown = added.Grown || r.Grown || r.Last < added.Last
		}
	}
	return slices.Concat(before, LostRanges{added}, after)
}

// From returns the ranges without the entries below first.
func (l LostRanges) From(first replication.EntryID) (kept LostRanges) {
	for _, r := range l {
		if r.First = max(r.First, first); r.First <= r.Last {
			kept = append(kept, r)
		}
	}
	return kept
}

// endingBy returns the ranges that end at or before an entry.
func (l LostRanges) endingBy(last replication.EntryID) (kept LostRanges) {
	for _, r := range l {
		if r.Last <= last {
			kept = append(kept, r)
		}
	}
	return kept
}

// Among returns the first range that overlaps the entries first..last.
func (l LostRanges) Among(first, last replication.EntryID) (LostRange, bool) {
	for _, r := range l {
		if max(r.First, first) <= min(r.Last, last) {
			return r, true
		}
	}
	return LostRange{}, false
}

// At returns the range that contains an entry.
func (l LostRanges) At(id replication.EntryID) (LostRange, bool) { return l.Among(id, id) }

// Has reports whether an entry is abandoned.
func (l LostRanges) Has(id replication.EntryID) bool {
	_, ok := l.At(id)
	return ok
}

// Count returns how many of the entries first..last are abandoned.
func (l LostRanges) Count(first, last replication.EntryID) (n int64) {
	for _, r := range l {
		n += max(0, int64(min(r.Last, last))+1-int64(max(r.First, first)))
	}
	return n
}

// Reach returns the entry at which a read of first..last should stop. The read stops before an abandoned range, so that
// the reader still gets the entries that precede the range. If the entry first is itself abandoned, the read has to
// fail, and Reach returns last.
func (l LostRanges) Reach(first, last replication.EntryID) replication.EntryID {
	if r, ok := l.Among(first, last); ok && r.First > first {
		return r.First - 1
	}
	return last
}

// FirstRun returns the first run of entries within first..last that are not abandoned. If there is no such run, it
// returns an empty range (from > to).
func (l LostRanges) FirstRun(first, last replication.EntryID) (from, to replication.EntryID) {
	if r, ok := l.At(first); ok {
		first = r.Last + 1
	}
	if r, ok := l.Among(first, last); ok {
		last = r.First - 1
	}
	return first, last
}

// Run is the entries First..Last, none of which is abandoned.
type Run struct{ First, Last replication.EntryID }

// Runs returns all runs of the entries first..last, in order.
func (l LostRanges) Runs(first, last replication.EntryID) (runs []Run) {
	for from, to := l.FirstRun(first, last); from <= to; from, to = l.FirstRun(to+1, last) {
		runs = append(runs, Run{from, to})
	}
	return runs
}

// IsAbandoned reports whether all of the entries first..last are abandoned, apart from those that are trimmed.
func (d Desc) IsAbandoned(first, last replication.EntryID) bool {
	r, ok := d.Lost().At(last)
	return ok && r.First <= max(first, d.Archived.First)
}

func (c *coder) lostRanges(l *LostRanges) {
	if c.as < Version8 {
		return
	}
	repeated(c, l, 12, func(r *LostRange) {
		uvarint(c, &r.First)
		uvarint(c, &r.Last)
		fixed64(c, &r.Chain)
		uvarint(c, &r.Until)
		c.bool(&r.Grown)
	})
}
