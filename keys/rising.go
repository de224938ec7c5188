package keys

import (
	"context"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/replication"
)

// Latest is a hypothesis about an index with ranks, for Proves to check. It says that the last Count entries have the
// greatest values of the index, and that each of these entries has a greater value than the entry before it. With
// NoNulls, it also says that no entry has a null.
type Latest struct {
	Index   segment.Fingerprint
	Count   int
	NoNulls bool
}

// Proves reports whether this node's index shows that a claim holds for the entries within bounds. Such a claim
// usually holds for an index on a serial number or a time. The values of the last entries come from the window in
// memory (newest.go), so claim.Count must be small.
func (x *Index) Proves(ctx context.Context, req engine.ReadRequest, bounds engine.Bounds, claim Latest) bool {
	s := x.readWithin(Request{ReadRequest: req}, bounds)
	defer Recycle(s) // the scanner has opened nothing, so it needs no Close
	own, _, indexed := s.segmentsOf(claim.Index, 0)
	if own == nil || claim.Count < 1 || claim.Count > s.rest.len() {
		return false
	}
	latest := span{s.rest.high + 1 - replication.EntryID(claim.Count), s.rest.high}
	w := own.window(ctx, &s.req.ReadRequest, indexed, latest)
	// A lower rank proves that a value is lower. Equal ranks prove nothing, since different values may share a rank.
	if len(w.values) == 0 || latest.within(w.covered) != latest || latest.low < w.rising {
		return false
	}
	// The entries before the rise must have no candidate for the lowest rank of the latest entries, or for a higher one.
	lowest := w.values[latest.low-w.covered.low].Rank
	notLess := Filter{Kind: Within, Index: claim.Index, Range: segment.Range{Low: lowest, High: segment.MaxRank, Null: claim.NoNulls}}
	earlier := span{s.rest.low, w.rising - 1}
	q := sifting{scan: s, part: earlier, enough: 1}
	return len(q.find(ctx, &notLess, earlier)) == 0 && q.part == earlier
}
