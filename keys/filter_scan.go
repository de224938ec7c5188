package keys

import (
	"context"
	"slices"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// filtering is the state of a look-up with a Filter.
type filtering struct {
	runs []span // the remaining runs of the current part, in reading order; they are read after the candidates
	// most is about how many runs a part may have. It starts small, since the reader may need only a few entries.
	most int
	// stride is how many candidates a part may have, if the request has a Cutoff; otherwise 0. Short parts let the
	// next part use a stricter cutoff.
	stride int
}

// shortRun is the greatest length of a run whose entries are read as single candidates, instead of with a scan.
const shortRun = 32

// planFiltered implements plan for a look-up with a Filter.
func (s *scanner) planFiltered(ctx context.Context) error {
	batch, f := s.index.cfg.Batch, *s.req.Filter
	s.most = min(max(4*s.most, batch/4, 1), searchBatches*batch)
	if s.req.Cutoff != nil {
		s.stride = min(s.nextStride(), s.rest.len())
		f = AllOf(f, s.req.Cutoff())
	}
	_, hosted := s.index.cfg.Engine.Progress(s.req.Stream)
	lacks := !hosted
	if hosted || s.alone {
		lacks = s.sift(ctx, &f)
	}
	switch {
	case ctx.Err() != nil: // the part may have far too many candidates
		s.runs, s.planned = nil, 0
		return s.cancelled(ctx)
	case lacks && !s.alone:
		s.runs, s.planned = nil, 0
		s.askFiltered(ctx, f)
	}
	return nil
}

// nextStride returns the stride of the next part. The first part has at most Request.CutoffAfter candidates, if that
// is set. The stride then doubles from part to part, so that a Cutoff which excludes few entries is not called often.
func (s *scanner) nextStride() int {
	if few := s.req.CutoffAfter; s.stride == 0 && few > 0 {
		return min(few, s.usualStride())
	}
	return max(2*s.stride, s.usualStride())
}

func (s *scanner) usualStride() int { return max(s.index.cfg.Batch/4, 1) }

// sift plans the next part with the indexes on this node. It reports whether one of them is so far behind that a
// member should be asked instead.
func (s *scanner) sift(ctx context.Context, f *Filter) (lacks bool) {
	q := sifting{scan: s, part: s.rest, enough: s.most}
	found := q.find(ctx, s.rarestFirst(ctx, *f), s.rest)
	s.runs, s.planned = found.intersect(runs{q.part}), s.order.end(q.part)
	if s.order == descending {
		slices.Reverse(s.runs)
	}
	for i, left := 0, s.stride; left > 0 && i < len(s.runs); i++ {
		s.runs[i] = s.order.head(s.runs[i], left)
		left -= s.runs[i].len()
		if left == 0 {
			s.keepRuns(i + 1)
		}
	}
	return q.lacks
}

// rarestFirst reorders the equalities that f requires, so that the rarest value comes first. The other values are then
// searched only among the entries with the rarest one. Otherwise kind = 'cart' AND id = 7 would list all carts. A
// short search for each value shows which is the rarest.
func (s *scanner) rarestFirst(ctx context.Context, f Filter) *Filter {
	var values []int
	for i, part := range f.Parts {
		if f.Kind == All && part.Kind == Equal && len(part.Hashes) <= fewSearches {
			values = append(values, i)
		}
	}
	if len(values) < 2 {
		return &f
	}
	rarest, least := values[0], 1.0
	for _, i := range values {
		trial := sifting{scan: s, part: s.rest, enough: max(s.index.cfg.Batch/4, 1)}
		found := trial.find(ctx, &f.Parts[i], s.rest)
		if share := float64(found.intersect(runs{trial.part}).entries()) / float64(trial.part.len()); share < least {
			rarest, least = i, share
		}
	}
	f.Parts = slices.Clone(f.Parts)
	f.Parts[values[0]], f.Parts[rarest] = f.Parts[rarest], f.Parts[values[0]]
	return &f
}

// keepRuns shortens the current part to its first n runs.
func (s *scanner) keepRuns(n int) { s.runs, s.planned = s.runs[:n], s.order.end(s.runs[n-1]) }

// takeRuns starts a scan of the next run. If the next runs are short, it turns them into candidates instead.
func (s *scanner) takeRuns() {
	if s.runs[0].len() > shortRun {
		s.read(s.runs[0])
		s.runs = s.runs[1:]
		return
	}
	for ; len(s.runs) > 0 && s.runs[0].len() <= shortRun; s.runs = s.runs[1:] {
		for run := s.runs[0]; !run.empty(); run = s.order.after(run, s.order.start(run)) {
			s.candidates = append(s.candidates, s.order.start(run))
		}
	}
}

// Ahead implements engine.Scanner. A look-up by Keys has to compare the key of each entry, so Ahead returns no
// entries for it.
func (s *scanner) Ahead() (entries []replication.Entry) {
	switch {
	case !s.req.takesAnyKey():
	case s.reading != nil:
		entries = s.reading.Ahead()
	default:
		entries, s.received = s.received, nil
	}
	if len(entries) > 0 {
		s.rest = s.order.after(s.rest, entries[len(entries)-1].ID)
	}
	return entries
}

// RangeOf is like engine.RangeOf. For a look-up without Keys, it returns the run that the look-up is scanning.
func RangeOf(scan engine.Scanner) (engine.Range, bool) {
	if s, ok := scan.(*scanner); ok && s.req.takesAnyKey() {
		scan = s.reading
	}
	return engine.RangeOf(scan)
}

// LongestRun returns the length of the longest run that a look-up without Keys has planned to scan; 0 for any other scanner.
func LongestRun(scan engine.Scanner) (entries int) {
	if s, ok := scan.(*scanner); ok && s.req.takesAnyKey() {
		for _, run := range s.runs {
			entries = max(entries, run.len())
		}
	}
	return entries
}
