package query

import (
	"cmp"
	"slices"
	"strings"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
)

// tracer follows the operands of a plan's comparisons back to the scans that they come from, for tail_conditions.go.
type tracer struct {
	work  *work
	rows  map[planNode][]sources
	outer map[any]sources // the columns of enclosing rows by their names, and the slots of IN

	tests   []columnTest
	avoided map[*scanNode]bool // the scans in which the statement looks for the absence of a match
	united  []sources          // the columns of all unions
}

// sources are the columns from which a value is computed.
type sources []scanColumn

type scanColumn struct {
	scan      *scanNode
	name      string
	isPadded  bool // an outer join makes it null if there is no match
	isExtreme bool // it is the argument of max(), min() or ALL
}

// isPosition reports whether the column rises with the entries of a stream, or with those of one key.
func (c scanColumn) isPosition() bool {
	d := c.scan.rel.Desc()
	at := columnNamed(d, c.name)
	return at == d.EntryID || at == d.AppendedAt || (d.Key != nil && d.Key.Version > 0 && at == d.Key.Version)
}

// columnTest is a comparison "left op right". The field column is the source of the left operand, and the field other
// is the source of the right operand. A test for null has no right operand.
type columnTest struct {
	column, other scanColumn // the field other is zero if the right operand does not come from a scan
	left, right   expr
	op            string
	role
}

// role describes how an expression affects the rows of a tail.
type role struct {
	filters  bool // it decides whether an entry is returned
	required bool // every returned row satisfies it, which is not so inside an OR, for example
	negated  bool
}

// plan traces the expressions of a plan, and returns the sources of its columns. The result may be shorter than the
// row.
func (t *tracer) plan(p planNode, filters bool) (row []sources) {
	if row, ok := t.rows[p]; ok {
		return row
	}
	exprs, as := rowExpressionsOf(p), role{filters: filters, required: true}
	switch n := p.(type) {
	case *scanNode:
		row, exprs = columnsOf(n), n.conditions()
		if n.follow { // its bounds of entry_id are its start and end
			exprs = n.filter
		}
	case *readNode:
		row = columnsOf(&scanNode{rel: n.pages, follow: n.leads})
	case *joinNode:
		left := padded(t.side(n.left, filters, n.preserves(rightSide)), n.leftWidth)
		t.name(n.lateralReads, left)
		row = slices.Concat(left, t.side(n.right, filters, n.preserves(leftSide)))
		as.filters = filters && n.kind == innerJoin
	case *filterNode, *lookupNode:
		row = t.plan(p.children()[0], filters)
	default:
		as = role{}
		for _, in := range p.children() {
			columns := t.plan(in, filters)
			row = padded(row, max(len(row), len(columns)))
			for i, s := range columns {
				row[i] = row[i].with(s)
			}
		}
	}
	values := mapped(exprs, func(e expr) sources { return t.expr(e, row, as) })
	switch n := p.(type) {
	case *projectNode:
		row = values
	case *appendNode:
		t.united = append(t.united, row...)
	case *aggNode:
		row = slices.Concat(padded(row, n.width), mapped(n.calls, func(c *aggCall) sources {
			return t.expr(conjunction(c.args), row, as).extreme(strings.HasPrefix(c.text, "max(") || strings.HasPrefix(c.text, "min("))
		}), values[:len(n.keys)])
	}
	t.work.step(1 + len(row))
	t.rows[p] = row
	return row
}

func (t *tracer) side(p planNode, filters, isPadded bool) []sources {
	return mapped(t.plan(p, filters && !isPadded), func(s sources) sources {
		return mapped(s, func(c scanColumn) scanColumn { c.isPadded = c.isPadded || isPadded; return c })
	})
}

// name records the sources of the columns that a subquery or a lateral side reads from the row, under the columns'
// names.
func (t *tracer) name(reads []expr, row []sources) {
	for _, read := range reads {
		if c, ok := read.(*column); ok {
			t.outer[c.name] = t.expr(c, row, role{})
		}
	}
}

// expr traces an expression over a row, and returns its sources.
func (t *tracer) expr(e expr, row []sources, as role) (all sources) {
	inner := role{filters: as.filters, negated: as.negated}
	switch x := e.(type) {
	case nil:
		return nil
	case *column:
		return padded(row, x.index+1)[x.index]
	case *computed:
		return padded(row, *x.slot+1)[*x.slot]
	case *outerColumn:
		return t.outer[x.name]
	case *slot:
		return t.outer[x]
	case *junction:
		inner.required = as.required && !x.or
	case *negation, *boolTest:
		inner.negated = true
	case interface{ subquery() *query }:
		all, inner.required = t.subquery(e, row, as), true
	}
	operands := mapped(e.inputs(), func(in expr) sources { return t.expr(in, row, inner) })
	switch x := e.(type) {
	case *call2:
		if x.name == "%" || x.name == "mod" || x.name == "&" { // such an expression partitions a stream among readers
			return nil
		} else if x.typ() == datum.BoolOID {
			commuted := cmp.Or(operators[x.name].commuted, x.name)
			t.note(columnTest{left: x.left, op: x.name, right: x.right, role: as}, operands[0], operands[1])
			t.note(columnTest{left: x.right, op: commuted, right: x.left, role: as}, operands[1], operands[0])
		}
	case *quantified:
		t.note(columnTest{left: x.left, op: x.compare.name, right: x.array, role: as}, operands[0], operands[len(operands)-1])
	case *nullTest:
		t.note(columnTest{op: map[bool]string{false: isNullOp}[x.not], role: as}, operands[0], nil)
		for _, c := range operands[0] {
			t.avoided[c.scan] = t.avoided[c.scan] || (c.isPadded && x.not == as.negated)
		}
	}
	return all.with(slices.Concat(operands...))
}

// subquery traces a subquery. For a scalar subquery, it returns the sources of the result. For IN, it stores them
// under the slots, where the comparison finds them.
func (t *tracer) subquery(e expr, row []sources, as role) sources {
	q := queryOf(e)
	t.name(q.outerReads, row)
	result := padded(t.plan(q.plan, as.filters), max(1, len(q.columns)))
	in, isIn := e.(*quantifiedQuery)
	if _, isExists := e.(*existsQuery); !isExists && !isIn {
		return result[0]
	}
	for _, scan := range readsOf(q.plan).tables {
		t.avoided[scan] = t.avoided[scan] || as.negated || (isIn && in.all)
	}
	for i := 0; isIn && i < len(in.slots); i++ {
		t.outer[in.slots[i]] = result[i].extreme(in.all)
	}
	return nil
}

// note records a test for each pair of a left and a right source. It skips a comparison of two values of the same
// entry.
func (t *tracer) note(x columnTest, left, right sources) {
	if len(right) == 0 {
		right = sources{{}}
	}
	t.work.step(len(left) * len(right))
	for _, x.column = range left {
		if !slices.ContainsFunc(right, func(c scanColumn) bool { return c.scan == x.column.scan }) {
			for _, x.other = range right {
				t.tests = append(t.tests, x)
			}
		}
	}
}

func (s sources) with(more sources) sources {
	for _, c := range more {
		if !slices.Contains(s, c) {
			s = append(slices.Clip(s), c)
		}
	}
	return s
}

func (s sources) extreme(is bool) sources {
	return mapped(s, func(c scanColumn) scanColumn { c.isExtreme = c.isExtreme || is; return c })
}

func columnsOf(scan *scanNode) []sources {
	return mapped(scan.rel.Desc().Columns, func(c relation.Column) sources { return sources{{scan: scan, name: c.Name}} })
}

func padded(row []sources, width int) []sources {
	return append(slices.Clip(row), make([]sources, max(0, width-len(row)))...)[:width]
}
