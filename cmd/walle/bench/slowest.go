package bench

import (
	"cmp"
	"slices"
	"time"
)

// slowest keeps the slowest operations of a load. One stall delays all operations in flight, but should be listed only
// once. So among operations that overlap in time, only the slowest is kept. The zero value keeps none.
type slowest struct {
	limit int
	spans []span // the longest first
}

// span is when an operation was due and when it ended, on the recorder's clock.
type span struct{ start, end time.Duration }

func (s span) length() time.Duration { return s.end - s.start }
func (s span) overlaps(t span) bool  { return s.start < t.end && t.start < s.end }

func (s *slowest) add(next span) {
	rank := len(s.spans)
	for rank > 0 && s.spans[rank-1].length() < next.length() {
		rank--
	}
	if next.start == unmeasured || rank == s.limit || slices.ContainsFunc(s.spans[:rank], next.overlaps) {
		return
	}
	s.spans = slices.Insert(slices.DeleteFunc(s.spans, next.overlaps), rank, next)
	s.spans = s.spans[:min(len(s.spans), s.limit)]
}

// slowOp is an operation with its time of day, by which it can be matched with the nodes' logs.
type slowOp struct {
	Due     time.Time `json:"due"`
	Latency float64   `json:"ms"`
}

// list returns the operations in the order in which they were due. base is when the recorder's clock began.
func (s *slowest) list(base time.Time) (ops []slowOp) {
	byStart := func(a, b span) int { return cmp.Compare(a.start, b.start) }
	for _, o := range slices.SortedFunc(slices.Values(s.spans), byStart) {
		ops = append(ops, slowOp{Due: base.Add(o.start), Latency: milliseconds(int64(o.length()))})
	}
	return ops
}
