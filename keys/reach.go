package keys

import (
	"context"
	"iter"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/replication"
)

// First names the entries with the first values of a sorted index.
type First struct {
	Index      segment.Fingerprint
	Count      int
	Greatest   bool // the order begins with the greatest value
	NullsFirst bool
}

const (
	// reachShare is how many candidates a look-up must have for each entry within a reach. A reader that filters the
	// entries may try a few reaches in vain, which together must cost less than the look-up that then follows.
	reachShare = 64
	// reachMargin is the same for the records in the look-up's range of values, which may be cheap to scan.
	reachMargin = 4
)

// reachCall asks a member for a reach. The answer is nil if it has none. A node of release 0.11 refuses the call.
var reachCall = rpc.Declare[reachQuestion, *segment.Range]("index/reach", rpc.JSON, rpc.JSON)

// reachQuestion is what a node needs to know of a look-up to find its reach.
type reachQuestion struct {
	First
	Stream     replication.StreamID
	From, To   replication.EntryID
	Range      segment.Range // that the look-up asks of the index
	Candidates int           // of the look-up
}

// Reach returns the values from the start of an index's order up to about the last of some first entries. It counts the
// entries that the Filter of req asks of that index. ok is false unless reading the result is much cheaper than the look-up.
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
	segments := direction(q.Greatest).segments(list) // if the values rise, the first segment then rules out the others
	ranks := firstRanks{First: q.First, within: q.Range}
	if !own.searchSorted(ctx, segments, among, ranks.add) || ranks.records < reachMargin*q.Count || len(ranks.list) < q.Count {
		return nil
	}
	reach := ranks.reach()
	// Besides the first entries, a look-up of the reach reads their ties, and whatever the index cannot rule out.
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

// searchSorted calls search for each segment with some of the entries among. It reports whether all of those have an intact
// sorted list, and all calls have returned true.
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
	within  segment.Range  // it shrinks to the reach once records is large enough
	list    []segment.Rank // in the wanted order; at most Count
	records int            // that were found within the range
}

// add gives up if most of the segment's first records are of other entries than some, such as trimmed ones.
func (f *firstRanks) add(r *segment.Reader, _ segment.Segment, some span) bool {
	begin, end := r.Locate(&f.within)
	f.records += end - begin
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
			taken = append(taken, rank)
		}
	}
	f.merge(taken)
	if len(f.list) == f.Count && f.records >= reachMargin*f.Count {
		f.within = f.within.Intersect(f.reach())
	}
	return true
}

// merge adds ranks that are in the wanted order.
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

func (f *firstRanks) reach() segment.Range {
	last := f.list[len(f.list)-1]
	if f.Greatest {
		return segment.Range{Low: last, High: segment.MaxRank, Null: f.NullsFirst}
	}
	return segment.Range{High: last, Null: f.NullsFirst}
}
