package state

import (
	"slices"

	"github.com/walle-log/walle/replication"
)

// LostRange is the entries First..Last of an archived stream, which an operator has abandoned. Reads of them fail, but
// archiving and moves go on behind them.
type LostRange struct{ First, Last replication.EntryID }

// LostRanges are in order, and do not touch each other. They are never changed in place.
type LostRanges []LostRange

// LostRangesMax limits the LostRanges of a stream.
const LostRangesMax = 1024

func (l LostRanges) with(added LostRange) LostRanges {
	var before, after LostRanges
	for _, r := range l {
		switch {
		case r.Last+1 < added.First:
			before = append(before, r)
		case r.First > added.Last+1:
			after = append(after, r)
		default:
			added = LostRange{min(r.First, added.First), max(r.Last, added.Last)}
		}
	}
	return slices.Concat(before, LostRanges{added}, after)
}

func (l LostRanges) where(keep func(LostRange) bool) (kept LostRanges) {
	for _, r := range l {
		if keep(r) {
			kept = append(kept, r)
		}
	}
	return kept
}

// NextLost returns the first abandoned range that ends at or after an entry.
func (d Desc) NextLost(from replication.EntryID) (LostRange, bool) {
	if d.Archived != nil {
		for _, r := range d.Archived.Lost {
			if r.Last >= from {
				return r, true
			}
		}
	}
	return LostRange{}, false
}

// IsAbandoned reports whether the entries first..last are abandoned, as far as they are not trimmed.
func (d Desc) IsAbandoned(first, last replication.EntryID) bool {
	r, ok := d.NextLost(last)
	return ok && r.First <= max(first, d.Archived.First)
}

func (c *coder) lostRanges(l *LostRanges) {
	repeated(c, l, 2, func(r *LostRange) {
		uvarint(c, &r.First)
		uvarint(c, &r.Last)
	})
}
