package query

import (
	"math"
	"slices"
	"strings"

	"github.com/walle-log/walle/pgfront/query/relation"
)

// A tail begins at its argument, or at the lower bound of its entry_id. Without either it begins at the statement's
// snapshot. Any other condition only filters new entries, which its author may not expect: see hazard.LateTail.

// start returns the stream that a tail reads, and its ranges.
func (n *scanNode) start(f *frame) (_ relation.Relation, spans relation.Spans, appended relation.Span, err error) {
	r, stream := f.run, n.rel
	former := r.enter(r.momentOfRange(n))
	spans, appended, err = n.ranges(f)
	if err == nil && n.name != nil {
		stream, err = n.stream(f)
	}
	r.leave(former)
	defer r.leave(r.enter(atSnapshot))
	isOpen := len(spans) > 0 && spans[0].From == math.MinInt64
	startsNow := err == nil && isOpen && r.startsAfterWait(n)
	switch {
	case err != nil || startsNow:
	case isOpen && r.moment == atSnapshot && r.snapshot != nil:
		err = r.pinFollowed(stream)
	case !isOpen && n.from == nil: // as in entry_id > (SELECT coalesce(max(id), -1) …)
		spans = spans.Intersect(relation.Spans{{From: 1, To: math.MaxInt64}})
	}
	if err != nil {
		return nil, nil, appended, err
	}
	r.beginTail(stream.Desc())
	if !startsNow {
		stream = r.view(stream)
	}
	if n.name != nil {
		if !contains(n.name, isOuterColumn) && !correlates(n.name) {
			r.noteNamed(n)
		}
		stream, err = viewStream(stream, n.rel.Desc(), n.used)
	}
	return stream, spans, appended, err
}

// beginTail gives the warnings that are due when a tail or a continuous walle.read() begins.
func (r *run) beginTail(stream *relation.Desc) {
	r.checkLagging()
	r.runEarly(stream.OID)
	if r.snapshot != nil && r.selfReads().streams[stream.OID] {
		r.snapshot.NoteSelfRead(stream.Name)
	}
}

// tailOf returns the scan that follows a stream, or stands for a continuous walle.read(). For other steps it returns nil.
func tailOf(p planNode) *scanNode {
	if read, ok := p.(*readNode); ok {
		return read.asTail
	}
	if scan, ok := p.(*scanNode); ok && scan.follow {
		return scan
	}
	return nil
}

// firstEntries returns the expressions that tell a tail where to begin.
func (n *scanNode) firstEntries() (list []expr) {
	if n.from != nil {
		list = append(list, n.from)
	}
	for _, b := range n.bounds {
		if !b.onTime && b.op != "<" && b.op != "<=" {
			list = append(list, b.value)
		}
	}
	return list
}

func (n *scanNode) hasFirstEntry() bool { return n.firstEntries() != nil }

// mayFollow reports whether the scan is a tail, and another one may read the earlier entries of its stream.
func (n *scanNode) mayFollow(other *scanNode) bool {
	return n.follow && !other.follow && (n.name != nil || n.rel.Desc().OID == other.rel.Desc().OID)
}

func (n *scanNode) isTailOf(other *scanNode) bool { return n.name == nil && n.mayFollow(other) }

// resumes reports whether the conditions of a tail itself seem to say where it begins, in a form that is only a filter:
// a time, or a comparison of entry_id that is not a bound, as in $1 IS NULL OR entry_id > $1. Strict sessions are
// refused for these forms, so further ones belong in noteConditions.
func (n *scanNode) resumes(appended relation.Span) bool {
	isID := func(e expr) bool { c, ok := e.(*column); return ok && c.index == n.rel.Desc().EntryID }
	compares := func(e expr) bool {
		c, ok := e.(*call2)
		return ok && strings.ContainsAny(c.name, "<>") && c.name != "<>" && contains(c, isID)
	}
	return appended.From > math.MinInt64 || contains(conjunction(n.filter), compares)
}

// boundsTail reports whether a condition on the rows of p compares the entry_id of a tail with a fixed value.
func (a *analyzer) boundsTail(p planNode, cond expr) bool {
	if !a.hasTail || !isPlain(cond) {
		return false
	}
	t := termOf(cond, isFixed)
	isID := func(c scanColumn) bool { return c.scan.follow && c.index == c.scan.rel.Desc().EntryID }
	return t.kind == comparedTerm && t.column >= 0 && isNumber(t.t) &&
		slices.ContainsFunc(a.newTracer().sources(p).at(t.column), isID)
}

// noteStarts lists the tails of a finished plan that begin at the snapshot, and marks those that may be late.
func (a *analyzer) noteStarts(p planNode) {
	t := a.newTracer()
	walkPlan(p, func(p planNode) bool {
		switch n := p.(type) {
		case *scanNode:
			if n.follow && n.name == nil && !n.hasFirstEntry() {
				a.tables = append(a.tables, relation.Followed{Relation: n.rel})
			}
			t.sources(n).noteConditions(n.filter...)
		case *filterNode:
			t.sources(n).noteConditions(n.cond)
		case *joinNode:
			row := t.sources(n)
			others := slices.DeleteFunc(slices.Clone(n.conds), row.comparesPositions)
			if n.keys == nil && len(others) == 0 {
				others = n.conds
			}
			row.noteConditions(others...)
		}
		return true
	})
}

// scanColumn is a column of a scan.
type scanColumn struct {
	scan  *scanNode
	index int
}

// isPosition reports whether the column rises with the entries of a stream, or with those of one key.
func (c scanColumn) isPosition() bool {
	d := c.scan.rel.Desc()
	return c.index == d.EntryID || c.index == d.AppendedAt || (d.Key != nil && d.Key.Version > 0 && c.index == d.Key.Version)
}

// rowSources has, for each column of a row, the columns of scans from which it is computed. It may be too short.
type rowSources [][]scanColumn

func (row rowSources) at(column int) []scanColumn {
	if column >= len(row) {
		return nil
	}
	return row[column]
}

// of returns the sources of an expression over the row. A remainder has none: it divides a stream among readers.
func (row rowSources) of(e expr) (sources []scanColumn) {
	walk(e, func(e expr) bool {
		if c, ok := e.(*column); ok {
			sources = united(sources, row.at(c.index))
		}
		call := callOf(e)
		return call == nil || !slices.Contains([]string{"%", "mod", "&"}, call.name)
	})
	return sources
}

func united(some, more []scanColumn) []scanColumn {
	for _, c := range more {
		if !slices.Contains(some, c) {
			some = append(slices.Clip(some), c)
		}
	}
	return some
}

// noteConditions marks the tails of which some conditions over the row seem to ask for earlier entries.
func (row rowSources) noteConditions(conds ...expr) {
	isNegation := func(e expr) bool { _, is := e.(*negation); return is }
	for _, cond := range conds {
		negated := contains(cond, isNegation)
		isLimited := func(side expr, op string) bool { // from above
			return !negated && bareColumn(side) != nil && strings.HasPrefix(op, "<")
		}
		walk(cond, func(e expr) bool {
			if c, ok := e.(*call2); ok && operators[c.name].commuted != "" {
				if !isLimited(c.left, c.name) {
					row.noteCompared(c.left, c.right)
				}
				if !isLimited(c.right, operators[c.name].commuted) {
					row.noteCompared(c.right, c.left)
				}
			} else if list, ok := e.(*quantified); ok {
				row.noteCompared(list.left, list.array)
			} else if q := queryOf(e); q != nil {
				for _, read := range q.outerReads {
					if !row.searchesByPosition(e, read) {
						row.noteCompared(read, nil)
					}
				}
			}
			return true
		})
	}
}

// comparesPositions reports whether a condition compares the same position in a tail and in its whole stream. Beside another
// condition of a join, that chooses among the matches, and says nothing of where the tail begins.
func (row rowSources) comparesPositions(cond expr) bool {
	c := row.of(cond)
	isWhole := func(tail, other scanColumn) bool {
		return other.isPosition() && tail.scan.isTailOf(other.scan) && !other.scan.hasLastEntry()
	}
	return len(c) == 2 && c[0].index == c[1].index && (isWhole(c[0], c[1]) || isWhole(c[1], c[0]))
}

// searchesByPosition is the same for a column of the row that a subquery reads. Only an EXISTS that has no other condition
// on the row seems to look for a mark at which to begin.
func (row rowSources) searchesByPosition(subquery, read expr) bool {
	_, isExists := subquery.(*existsQuery)
	return slices.ContainsFunc(row.of(read), func(c scanColumn) bool {
		isSame := func(with comparisonBetween) bool {
			own := bareColumn(with.other)
			return own != nil && own.index == c.index
		}
		isKey := func(with comparisonBetween) bool { return with.op == "=" || !isSame(with) }
		return hasScan(queryOf(subquery).plan, func(scan *scanNode) bool {
			withRow := slices.DeleteFunc(comparisonsIn(scan.conditions()), func(with comparisonBetween) bool { return !contains(with.own, isOuterColumn) })
			return c.scan.isTailOf(scan) && slices.ContainsFunc(withRow, isSame) && (!isExists || slices.ContainsFunc(withRow, isKey))
		})
	})
}

// noteCompared marks the tails whose position is compared with a value, unless that is of the same entry.
func (row rowSources) noteCompared(operand, value expr) {
	others := row.of(value)
	for _, c := range row.of(operand) {
		if c.scan.follow && c.isPosition() && !slices.ContainsFunc(others, func(o scanColumn) bool { return o.scan == c.scan }) {
			c.scan.mayResume = true
		}
	}
}

// tracer finds the sources of the steps of a plan. It keeps them, since several steps may share an input.
type tracer struct {
	work *work
	seen map[planNode]rowSources
}

func (a *analyzer) newTracer() tracer { return tracer{&a.work, map[planNode]rowSources{}} }

func (t tracer) sources(p planNode) (row rowSources) {
	if row, ok := t.seen[p]; ok {
		return row
	}
	switch n := p.(type) {
	case *scanNode:
		for i := range n.used {
			row = append(row, []scanColumn{{n, i}})
		}
	case *projectNode:
		row = mapped(n.exprs, t.sources(n.input).of)
	case *joinNode:
		row = make(rowSources, n.leftWidth)
		copy(row, t.sources(n.left))
		row = append(row, t.sources(n.right)...)
	case *appendNode:
		row = t.ofUnion(n.inputs)
	case rowStep, *limitNode, *distinctNode, *sortNode, *setOpNode, *cteNode, *withNode, *projectSetNode, *windowNode:
		row = t.sources(p.children()[0])
	}
	t.work.step(1 + len(row))
	t.seen[p] = row
	return row
}

// ofUnion leaves out a tail if another input has the earlier entries of its stream.
func (t tracer) ofUnion(inputs []planNode) (row rowSources) {
	for _, in := range inputs {
		for i, sources := range t.sources(in) {
			if i == len(row) {
				row = append(row, nil)
			}
			t.work.step(len(row[i]))
			row[i] = united(row[i], sources)
		}
	}
	for i, all := range row {
		row[i] = slices.DeleteFunc(slices.Clone(all), func(c scanColumn) bool {
			return slices.ContainsFunc(all, func(history scanColumn) bool { return c.scan.mayFollow(history.scan) })
		})
	}
	return row
}
