package keys

import (
	"context"
	"iter"
	"math"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/replication"
)

// First identifies the Count entries that come first when entries are ordered by the values of a sorted index. Their
// reach is the range of values from the start of that order up to the value of the last of these entries.
type First struct {
	Index      segment.Fingerprint
	Count      int
	Greatest   bool // the order begins with the greatest value
	NullsFirst bool
	// Filtered says that the reader may drop some entries, and so may need several reaches. It gets none if the first
	// entries come first in the log, or last for Greatest. Reading on from that end finds the wanted entries at once.
	Filtered bool
}

const (
	// A reach is used only if the whole look-up has at least reachShare times as many candidates as the reach. A reader
	// that filters the entries may try a few reaches in vain, and those attempts together must cost less than reading
	// all candidates.
	reachShare = 64
	// A reach is used only if the look-up's range of values has at least reachMargin times as many records as are
	// wanted. A range with fewer records may be cheap to scan as it is.
	reachMargin = 4
)

// reachCall asks a member for a reach. The answer is nil if the member finds no useful reach. A node of release 0.11
// refuses the call.
var reachCall = rpc.Declare[reachQuestion, *segment.Range]("index/reach", rpc.JSON, rpc.JSON)

// reachQuestion holds what a node needs to know about a look-up in order to find a reach for it.
type reachQuestion struct {
	First
	Stream     replication.StreamID
	From, To   replication.EntryID
	Range      segment.Range // the values that the look-up wants from the index
	Candidates int           // how many candidates the look-up has
}

// Reach returns the range of values from the start of an index's order up to about the value of entry number
// first.Count in that order. It counts only the entries whose values lie in the range that req.Filter requires of that
// index. ok is false unless reading the entries of the result is much cheaper than the whole look-up.
//
// The result is only a guess. The index may lack entries, and the reader may drop some.
func (x *Index) Reach(ctx context.Context, req Request, bounds engine.Bounds, first First) (_ segment.Range, ok bool) {
	among := req.within(bounds)
	q := reachQuestion{first, req.Stream, among.low, among.high, segment.Range{High: segment.MaxRank, Null: true}, among.len()}
	if q.Candidates < reachShare*q.Count {
		return segment.Range{}, false
	}
	hasOthers := false
	for _, part := range AllOf(*req.Filter).Parts {
		if part.Kind == Within && part.Index == first.Index {
			q.Range = part.Range
		} else {
			hasOthers = true
		}
	}
	var reach *segment.Range
	switch _, hosted := x.cfg.Engine.Progress(req.Stream); {
	case hosted:
		if hasOthers {
			q.Candidates = int(x.Estimate(ctx, req, bounds))
		}
		reach = x.reach(ctx, q)
	case !hasOthers: // another index may leave so few entries that a further call would double the time
		reach = x.askForReach(ctx, req.Config, q)
	}
	if reach == nil {
		return segment.Range{}, false
	}
	return *reach, true
}

func (x *Index) askForReach(ctx context.Context, config replication.Configuration, q reachQuestion) *segment.Range {
	ctx, cancel := context.WithTimeout(ctx, estimateTime)
	defer cancel()
	turn.Of(ctx).Pause()
	reach, _ := x.cfg.Engine.CallMember(ctx, q.Stream, config, reachCall.Prepare(q)) // nil after an error
	return reach
}

// reach answers a question from the segments on this node, or returns nil. It does not compare the segments with the
// replica, since a wrong guess only costs time.
func (x *Index) reach(ctx context.Context, q reachQuestion) *segment.Range {
	own, among := x.stream(q.Stream, q.Index), span{q.From, q.To}
	if own == nil || q.Count < 1 || q.Count > q.Candidates/reachShare {
		return nil
	}
	list := own.list()
	segments := direction(q.Greatest).segments(list) // if the values rise, the first segment in this order rules out the others
	ranks := firstRanks{First: q.First, within: q.Range}
	if !own.searchSorted(ctx, segments, among, ranks.add) || ranks.records < reachMargin*q.Count || len(ranks.list) < q.Count {
		return nil
	}
	if q.Filtered && !ranks.isScattered {
		return nil
	}
	reach := ranks.reach()
	// Besides the wanted entries, a look-up of the reach reads the entries that tie with them, and all entries that
	// the index cannot rule out. Give up if those are too many.
	wanted, entries := q.Range.Intersect(reach), max(ascending.after(among, lastOf(list).ID).len()-x.cfg.Batch, 0)
	count := func(r *segment.Reader, seg segment.Segment, some span) bool {
		begin, end := r.Locate(&wanted)
		entries += (end-begin)*some.len()/seg.Len() + seg.Failures.Count
		if wanted.Null {
			nulls, _, _ := r.Count(segment.NullHash, some.low, some.high)
			entries += nulls
		}
		return entries <= q.Candidates/reachShare
	}
	if !own.searchSorted(ctx, segments, among, count) {
		return nil
	}
	return &reach
}

// searchSorted calls the function search for each segment that overlaps the span among. It reports whether each of
// those segments has an intact sorted list, and all calls have returned true.
func (s *stream) searchSorted(ctx context.Context, segments iter.Seq[segment.Segment], among span,
	search func(r *segment.Reader, seg segment.Segment, some span) bool) bool {
	for seg := range segments {
		some := among.within(span{seg.First(), seg.Last.ID})
		if some.empty() {
			continue
		}
		if seg.Blind || !seg.IsSorted() {
			return false
		}
		turn.Step(ctx)
		r := s.index.blocks.Search(s.index.cfg.Dir, seg)
		ok := search(r, seg, some)
		if err := r.Close(); err != nil || !ok {
			s.discardDamaged(err)
			return false
		}
	}
	return true
}

// firstRanks finds the first ranks within a range, over several segments.
type firstRanks struct {
	First
	within  segment.Range  // the range to search; it shrinks to the reach once enough records were found
	list    []segment.Rank // in the wanted order; at most Count
	records int            // how many records were found within the range

	// The span early has the first few entries that a scan of the range would read; it is the zero span until a segment
	// has a record in the range. isScattered says that one of the collected ranks belongs to an entry outside that span.
	early       span
	isScattered bool
}

// add collects the first ranks of one segment, considering only the entries in the span some. It gives up, and returns
// false, if it has to pass too many records of entries outside that span, such as trimmed entries.
func (f *firstRanks) add(r *segment.Reader, seg segment.Segment, some span) bool {
	begin, end := r.Locate(&f.within)
	f.records += end - begin
	if f.Filtered && f.early == (span{}) && begin < end {
		f.findEarly(r, seg, some)
	}
	taken := make([]segment.Rank, 0, min(end-begin, f.Count))
	for passed := 0; passed < end-begin && len(taken) < f.Count; passed++ {
		if passed == reachShare*f.Count {
			return false
		}
		at := begin + passed
		if f.Greatest {
			at = end - 1 - passed
		}
		if rank, id := r.Sorted(at); some.has(id) {
			taken, f.isScattered = append(taken, rank), f.isScattered || !f.early.has(id)
		}
	}
	f.merge(taken)
	if len(f.list) == f.Count && f.records >= reachMargin*f.Count {
		f.within = f.within.Intersect(f.reach())
	}
	return true
}

// findEarly sets f.early, which begins with the first block of the segment that has a value in the range.
func (f *firstRanks) findEarly(r *segment.Reader, seg segment.Segment, some span) {
	order, values := direction(f.Greatest), segment.Range{Low: f.within.Low, High: f.within.High}
	r.Overlapping(values, some.low, some.high, f.Greatest, func(from, to replication.EntryID) bool {
		onwards := (!order).upTo(span{1, math.MaxInt64}, order.start(span{from, to}))
		f.early = order.head(onwards, seg.Summarized+reachMargin*f.Count)
		return false
	})
}

// merge merges more ranks into f.list, and keeps the first Count. The new ranks must already be in the wanted order.
func (f *firstRanks) merge(more []segment.Rank) {
	if len(more) == 0 {
		return
	}
	have := f.list
	f.list = make([]segment.Rank, min(len(have)+len(more), f.Count))
	for i := range f.list {
		if len(have) == 0 || (len(more) > 0 && (more[0].Compare(have[0]) > 0) == f.Greatest) {
			f.list[i], more = more[0], more[1:]
		} else {
			f.list[i], have = have[0], have[1:]
		}
	}
}

// The method reach returns the range from the start of the order up to the last rank in f.list.
func (f *firstRanks) reach() segment.Range {
	last := f.list[len(f.list)-1]
	if f.Greatest {
		return segment.Range{Low: last, High: segment.MaxRank, Null: f.NullsFirst}
	}
	return segment.Range{High: last, Null: f.NullsFirst}
}
