package query

import (
	"fmt"
	"math"
	"slices"

	"github.com/walle-log/walle/pgfront/query/datum"
	"github.com/walle-log/walle/pgfront/query/relation"
)

// scanNode reads a relation. Conditions on entry_id become the bounds of the scan, those on
// appended_at a hint; everything else is filtered row by row.
type scanNode struct {
	rel    relation.Relation
	used   []bool // columns that anything looks at
	bounds []bound
	filter []expr
	hints  []expr // those conditions of bounds and filter that a step above checks again: see hint
	desc   bool
	order  []sortKey // of the ORDER BY that the scan replaces, or nil
	limit  []expr    // LIMIT and OFFSET, if the scan may stop after their sum
	follow bool
	from   expr // first entry of tail()
	name   expr // of the stream of tail(), unless it is a literal

	returned bool // see relation.ScanSpec
	extreme  bool // likewise
}

// bound is a condition on entry_id or appended_at whose other side does not depend on the
// row.
type bound struct {
	onTime bool
	op     string // = < <= > >= or "any": one of the elements of an array
	value  expr
	cond   expr // all of it
	// implied says that it follows from a condition on another relation.
	implied bool
}

func newScan(rel relation.Relation) *scanNode {
	return &scanNode{rel: rel, used: make([]bool, len(rel.Desc().Columns))}
}

func (n *scanNode) children() []planNode { return nil }

// restrict returns a scan that keeps only what satisfies conds.
func (n *scanNode) restrict(conds []expr) planNode {
	out := *n
	out.bounds, out.filter = slices.Clone(n.bounds), slices.Clone(n.filter)
	for _, c := range conds {
		c, implied := plainCondition(c)
		b, ok := n.boundOf(c)
		b.implied = implied
		if ok {
			out.bounds = append(out.bounds, b)
		}
		if !ok || b.onTime {
			out.filter = append(out.filter, c)
		}
	}
	return &out
}

// boundOf reads a condition as a bound.
func (n *scanNode) boundOf(e expr) (bound, bool) {
	if q, ok := e.(*quantified); ok && !q.all && q.compare.name == "=" {
		onTime, ok := n.boundColumn(q.left)
		if ok && !onTime && isNumber(q.slot.t) && isFixed(q.array) {
			return bound{op: "any", value: q.array, cond: e}, true
		}
		return bound{}, false
	}
	c, ok := e.(*call2)
	if !ok || c.op == nil {
		return bound{}, false
	}
	op, value := c.name, c.right
	onTime, ok := n.boundColumn(c.left)
	if !ok {
		op, value = commuted(op), c.left
		if onTime, ok = n.boundColumn(c.right); !ok {
			return bound{}, false
		}
	}
	switch op {
	case "=", "<", "<=", ">", ">=":
	default:
		return bound{}, false
	}
	typed := isNumber(value.typ())
	if onTime {
		typed = value.typ() == datum.TimestamptzOID || (datum.IsMoment(value.typ()) && !n.follow)
	}
	if !typed || !isFixed(value) {
		return bound{}, false
	}
	return bound{onTime: onTime, op: op, value: value, cond: e}, true
}

// boundColumn says whether e is the relation's entry_id or appended_at.
func (n *scanNode) boundColumn(e expr) (onTime, ok bool) {
	c, isColumn := withoutWidening(e).(*column)
	if !isColumn {
		return false, false
	}
	desc := n.rel.Desc()
	switch c.index {
	case desc.EntryID:
		return false, true
	case desc.AppendedAt:
		return true, true
	}
	return false, false
}

func commuted(op string) string {
	switch op {
	case "<":
		return ">"
	case "<=":
		return ">="
	case ">":
		return "<"
	case ">=":
		return "<="
	}
	return op
}

// isFixed says whether e has one value for all rows of a scan.
func isFixed(e expr) bool {
	_, _, reads := columnRange(e)
	return !reads && !isVolatile(e) && !contains(e, func(e expr) bool { _, is := e.(*slot); return is })
}

// ranges evaluates the bounds: the spans of entry_id to read, ascending and disjoint, and
// the span of appended_at.
func (n *scanNode) ranges(f *frame) (spans []relation.Span, appended relation.Span, err error) {
	spans, appended, err = n.within(f, n.bounds)
	stats, counts := implements[relation.RangeStats](f.run.view(n.rel))
	if err != nil || !counts || !slices.ContainsFunc(n.bounds, func(b bound) bool { return b.implied }) {
		return spans, appended, err
	}
	asked, _, err := n.within(f, slices.DeleteFunc(slices.Clone(n.bounds), func(b bound) bool { return b.implied }))
	if err != nil || len(asked) == 0 || asked[0].From > 0 {
		return spans, appended, err
	}
	// At SERIALIZABLE a count is a read, so it must end where the statement's own bounds do.
	kept, err := stats.CountRange(f.run.Ctx, relation.Span{From: asked[0].From, To: asked[len(asked)-1].To})
	if kept.Count == 0 && !n.follow && !slices.Contains(spans, relation.FullSpan()) { // a full span has Pending rows too
		return nil, appended, err
	}
	return fromKept(spans, kept), appended, err
}

// fromKept leaves trimmed entries out of spans. It is an error to ask for them, but not to read a
// relation whose bounds follow from conditions on another one.
func fromKept(spans []relation.Span, kept relation.RangeCount) []relation.Span {
	if kept.Count == 0 {
		return spans
	}
	spans = slices.DeleteFunc(spans, func(s relation.Span) bool { return s.To < kept.Min })
	if len(spans) > 0 && spans[0].From < kept.Min {
		spans[0].From = relation.FullSpan().From // more may be trimmed before it is read
	}
	return spans
}

// within evaluates some of the bounds.
func (n *scanNode) within(f *frame, bounds []bound) (spans []relation.Span, appended relation.Span, err error) {
	span, appended := relation.FullSpan(), relation.FullSpan()
	var points []int64
	listed := false
	for _, b := range bounds {
		v, err := b.value.eval(f)
		if err != nil && slices.Contains(n.hints, b.cond) { // the condition itself has this error, if a row reaches it
			continue
		}
		if err != nil {
			return nil, appended, err
		}
		if v.IsNull() {
			return nil, appended, nil
		}
		switch {
		case b.op == "any":
			these := pointsOf(v.Array().Elems)
			if listed {
				these = slices.DeleteFunc(these, func(p int64) bool {
					_, found := slices.BinarySearch(points, p)
					return !found
				})
			}
			points, listed = these, true
		case b.onTime:
			appended = appended.Intersect(spanOf(b.op, f.run.Zoned(b.value.typ(), v).Int()))
		default:
			span = span.Intersect(entriesOf(b.op, v))
		}
	}
	if n.from != nil {
		v, err := n.from.eval(f)
		if err != nil {
			return nil, appended, err
		}
		if !v.IsNull() {
			span = span.Intersect(relation.Span{From: max(v.Int(), 0), To: math.MaxInt64})
		} else if accepts, _ := f.run.env.Session.Setting("tail_accepts_null"); accepts != "on" {
			return nil, appended, errNullStart
		}
	}
	if listed {
		return spansOf(points, span), appended, nil
	}
	if span.Empty() || appended.Empty() {
		return nil, appended, nil
	}
	return []relation.Span{span}, appended, nil
}

func spanOf(op string, n int64) relation.Span {
	s := relation.FullSpan()
	switch op {
	case "=":
		return relation.Span{From: n, To: n}
	case ">=":
		s.From = n
	case "<=":
		s.To = n
	case ">":
		if n == math.MaxInt64 {
			return relation.Span{From: 1, To: 0}
		}
		s.From = n + 1
	case "<":
		if n == math.MinInt64 {
			return relation.Span{From: 1, To: 0}
		}
		s.To = n - 1
	}
	return s
}

func pointsOf(values []Value) []int64 {
	var points []int64
	for _, e := range values {
		if n, order := nearestInteger(e); !e.IsNull() && order == 0 {
			points = append(points, n)
		}
	}
	slices.Sort(points)
	return slices.Compact(points)
}

// spansOf makes spans of points, joining neighbours.
func spansOf(points []int64, within relation.Span) []relation.Span {
	var spans []relation.Span
	for _, p := range points {
		if p < within.From || p > within.To {
			continue
		}
		if last := len(spans) - 1; last >= 0 && spans[last].To+1 == p {
			spans[last].To = p
			continue
		}
		spans = append(spans, relation.Span{From: p, To: p})
	}
	return spans
}

func (n *scanNode) open(r *run, outer *frame) (Rows, error) {
	f := frame{outer: outer, run: r}
	spans, appended, err := n.ranges(&f)
	if err != nil {
		return nil, err
	}
	if n.desc {
		slices.Reverse(spans)
	}
	rel := r.view(n.rel)
	if n.name != nil {
		if rel, err = n.stream(&f); err != nil {
			return nil, err
		}
	}
	spec := relation.ScanSpec{AppendedAt: appended, Descending: n.desc, Follow: n.follow, Columns: n.used,
		Prefilters: prefiltersOf(n.filter, &f), Keys: n.indexKeys(rel, &f), FirstName: n.firstName(&f), Extreme: n.extreme}
	spec.Resumes, spec.Returned, spec.Versions = n.follow && n.resumes(appended), n.returned, n.versionSpan(&f)
	if spec.Limit, err = n.limitHint(&f); err != nil {
		return nil, err
	}
	it := &scanRows{rel: rel, spec: spec, spans: spans, conds: n.filter, filter: conjunction(n.filter), f: f}
	it.many = len(spans) >= manySpans && !n.follow
	it.batched = !it.many && !mayHaveEffects(it.filter)
	if n.order != nil {
		it.spec.Arrange = func(pending [][]Value) int { return arrangePending(pending, n.order, it.f) }
	}
	it.dense = len(n.filter) == n.timeBounds()
	n.seekInferred(it)
	return it, nil
}

// timeBounds counts the bounds on appended_at, which are in the filter too.
func (n *scanNode) timeBounds() (count int) {
	for _, b := range n.bounds {
		if b.onTime {
			count++
		}
	}
	return count
}

// limitHint is LIMIT + OFFSET, 0 if there is no limit or rows are filtered by more than their time, key or name,
// for which the relation finds the first one.
func (n *scanNode) limitHint(f *frame) (int64, error) {
	if len(n.limit) == 0 {
		return 0, nil
	}
	found := n.timeBounds()
	if len(n.filter) > found && (n.keyCondition() != nil || n.nameCondition() != nil) {
		found++
	}
	if len(n.filter) > found {
		return 0, nil
	}
	sum := int64(0)
	for i, e := range n.limit {
		if e == nil {
			continue
		}
		v, err := e.eval(f)
		if err != nil || i == 0 && v.IsNull() {
			return 0, err
		}
		if v.Int() < 0 || v.Int() > math.MaxInt64-sum {
			return 0, nil // refused, or endless, by the limit itself
		}
		sum += v.Int()
	}
	return sum, nil
}

// scansOf returns the scans whose order the rows of p have, none if it has another. A lookup reads
// either of two.
func scansOf(p planNode) []*scanNode {
	switch n := p.(type) {
	case *scanNode:
		if n.rel.Desc().EntryID >= 0 {
			return []*scanNode{n}
		}
	case *frameNode:
		return scansOf(n.input)
	case *filterNode:
		return scansOf(n.input)
	case *oneTimeFilterNode:
		return scansOf(n.input)
	case *lookupNode:
		each, all := scansOf(n.each), scansOf(n.all)
		if each != nil && all != nil {
			return append(each, all...)
		}
	}
	return nil
}

// markReturned marks the scans of a finished plan whose rows go straight to its result.
func markReturned(p planNode) {
	switch n := p.(type) {
	case *scanNode:
		n.returned = true
	case *frameNode, *filterNode, *oneTimeFilterNode, *projectNode, *projectSetNode, *dropColumnsNode, *appendNode, *limitNode:
		for _, in := range p.children() {
			markReturned(in)
		}
	case *joinNode:
		if n.leftFollows || n.lateral {
			markReturned(n.left)
		} else if n.rightFollows {
			markReturned(n.right)
		}
	}
}

func (n *scanNode) String() string {
	return fmt.Sprintf("Scan %s.%s", n.rel.Desc().Schema, n.rel.Desc().Name)
}
