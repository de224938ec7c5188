package query

import (
	"math"
	"slices"

	"github.com/walle-log/walle/query/relation"
)

// A tail begins at the entry that its argument names, or at the lower bound on its entry_id. If it has neither, it
// begins where the statement's snapshot ends.

// start returns the stream that a tail reads, and its ranges.
func (n *scanNode) start(f *frame) (_ relation.Relation, spans relation.Spans, appended relation.Span, err error) {
	r, stream := f.run, n.rel
	defer r.leaveSnapshot(r.enterSnapshot())
	spans, appended, err = n.ranges(f)
	if err == nil && n.name != nil {
		stream, err = n.stream(f)
	}
	switch {
	case err != nil:
	case slices.Contains(n.avoids, stream.Desc().OID):
		err = errFindsItself
	case n.from == nil && n.hasFirstEntry(): // as in entry_id > (SELECT coalesce(max(id), -1) …)
		spans = spans.Intersect(relation.Spans{{From: 1, To: math.MaxInt64}})
	case len(spans) > 0 && spans[0].From == math.MinInt64 && r.snapshot != nil:
		err = r.snapshot.Add(r.Ctx, relation.Followed{Relation: stream})
	}
	if err != nil {
		return nil, nil, appended, err
	}
	stream = r.view(stream)
	if n.name != nil {
		stream, err = viewStream(stream, n.rel.Desc(), n.used)
	}
	return stream, spans, appended, err
}

func (n *scanNode) hasFirstEntry() bool {
	return n.from != nil || slices.ContainsFunc(n.bounds, func(b bound) bool { return !b.onTime && b.op != "<" && b.op != "<=" })
}

// boundsTail reports whether a condition on the rows of p may be the bound of a tail, because it compares a number
// with a fixed value.
func (a *analyzer) boundsTail(p planNode, cond expr) bool {
	if !a.hasTail || !isPlain(cond) {
		return false
	}
	t := termOf(cond, isFixed)
	return t.kind == comparedTerm && t.column >= 0 && isNumber(t.t) && follows(p)
}
