package query

import (
	"slices"
	"strings"

	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/query/datum"
	"github.com/walle-log/walle/pgfront/query/relation"
)

// Two kinds of conditions keep the rule of tail_rule.go, and yet would silently lose entries:
//
//	SELECT * FROM tail('s') WHERE appended_at > now() - interval '1 hour'   -- the tail begins after these entries
//	SELECT * FROM tail('s') WHERE k NOT IN (SELECT k FROM s)                -- each entry finds itself
//
// To find them, this file traces the operands of all comparisons back to the scans that they come from.

var errFindsItself = pgerror.Unsupported("a search for missing rows in the stream of a tail, in which an entry can find itself,").
	WithHint("Say which entries count, as in NOT EXISTS (SELECT FROM s WHERE s.k = t.k AND s.entry_id < t.entry_id).")

// scanColumn is a column of a scan.
type scanColumn struct {
	scan      *scanNode
	name      string
	isPadded  bool // an outer join makes it null if there is no match
	isExtreme bool // it has passed max() or min()
}

func (c scanColumn) isTail() bool { return c.scan.follow }

// isPosition reports whether the column rises with the entries of a stream, or with those of one key.
func (c scanColumn) isPosition() bool {
	d := c.scan.rel.Desc()
	at := columnNamed(d, c.name)
	return at == d.EntryID || at == d.AppendedAt || (d.Key != nil && d.Key.Version > 0 && at == d.Key.Version)
}

// sources are the columns from which a value is computed.
type sources []scanColumn

func (s sources) with(more sources) sources {
	for _, c := range more {
		if !slices.Contains(s, c) {
			s = append(slices.Clip(s), c)
		}
	}
	return s
}

// tailLink is "tail op other", where tail is computed from a column of a tail. other is zero for a value without a source.
type tailLink struct {
	tail, other         scanColumn
	tailSide, otherSide expr
	op                  string
	role
}

// role says what an expression means for the rows of a tail.
type role struct {
	filters  bool // it decides whether an entry is returned
	required bool // a row must satisfy it: it is no part of an OR, for example
	negated  bool
}

// tracer collects what the conditions of a plan say about its tails.
type tracer struct {
	rule  *tailRule
	work  *work
	rows  map[planNode][]sources
	named map[string]sources // the columns of enclosing rows
	slots map[*slot]sources

	links     []tailLink
	filters   map[scanColumn][]expr // required conditions on a single column, which they call x
	avoided   map[*scanNode]bool    // the statement looks for entries that have no match in these
	continued map[*scanNode]bool    // tails that a UNION ALL combines with their history
}

func (c *tailRule) checkConditions(root planNode, w *work) error {
	t := tracer{rule: c, work: w, rows: map[planNode][]sources{}, named: map[string]sources{}, slots: map[*slot]sources{},
		filters: map[scanColumn][]expr{}, avoided: map[*scanNode]bool{}, continued: map[*scanNode]bool{}}
	t.plan(root, true)
	for _, l := range t.links {
		w.step(len(t.links))
		tail, other := l.tail.scan, l.other.scan
		tail.asksEarlier = tail.asksEarlier || t.asksEarlier(l)
		beatsItself := l.other.isExtreme && l.other.name == l.tail.name && (l.op == "<" || l.op == ">")
		if !c.forEachEntry[other] || !(t.avoided[other] || beatsItself) || t.separates(tail, other) {
			continue
		}
		tail.avoids = append(tail.avoids, other.rel.Desc().OID)
		c.refuse(tail.name == nil && slices.Contains(tail.avoids, tail.rel.Desc().OID), errFindsItself)
	}
	return c.err
}

// asksEarlier reports whether a link chooses entries by their position, and no history has the earlier ones.
func (t *tracer) asksEarlier(l tailLink) bool {
	isUpperLimit := !l.negated && strings.HasPrefix(l.op, "<") && bareColumn(l.tailSide) != nil
	isKey := func(k tailLink) bool { return k.other.scan == l.other.scan && k.op == "=" && !k.tail.isPosition() }
	switch {
	case !l.filters || !l.tail.isPosition() || l.op == "<>" || isUpperLimit || t.continued[l.tail.scan]:
		return false
	case l.other.scan == nil:
		return l.op != "=" || l.tail.name == "entry_id" || l.tail.name == "appended_at"
	case l.tail.name == "entry_id":
		return l.other.name != "entry_id"
	}
	return l.other.name != l.tail.name && !slices.ContainsFunc(t.links, isKey) // or it chooses among the matches
}

// separates reports whether the conditions on a scan keep an entry of a tail from finding itself there.
func (t *tracer) separates(tail, other *scanNode) bool {
	isFixedEnd := func(b bound) bool { return b.isLast() && !variesByOuterRow(b.value) }
	differs := func(l tailLink) bool {
		return l.tail.scan == tail && l.other.scan == other && l.required && l.excludesItself()
	}
	if slices.ContainsFunc(other.bounds, isFixedEnd) || slices.ContainsFunc(t.links, differs) {
		return true
	}
	// One column must have two different filters, as in t.kind = 'paid' and o.kind = 'cancelled'. Two ranges may overlap.
	isRange := func(e expr) bool {
		c, ok := e.(*call2)
		return ok && strings.ContainsAny(c.name, "<>") && c.name != "<>"
	}
	return slices.ContainsFunc(other.rel.Desc().Columns, func(c relation.Column) bool {
		own := t.filters[scanColumn{scan: tail, name: c.Name}]
		return own != nil && slices.ContainsFunc(t.filters[scanColumn{scan: other, name: c.Name}], func(cond expr) bool {
			return !slices.ContainsFunc(own, func(e expr) bool { return e.String() == cond.String() || (isRange(e) && isRange(cond)) })
		})
	})
}

// excludesItself recognizes t.parent = o.id, t.entry_id > o.entry_id, t.version - 1 = o.version and the like.
func (l tailLink) excludesItself() bool {
	calls := func(e expr, name string) bool { c, ok := e.(*call2); return ok && c.name == name }
	switch {
	case l.tail.name != l.other.name:
		return true
	case l.other.isExtreme:
		return false
	case calls(l.tailSide, "-") || calls(l.otherSide, "+"):
		return l.op == "=" || l.op == ">=" || l.op == ">"
	case calls(l.tailSide, "+") || calls(l.otherSide, "-"):
		return l.op == "=" || l.op == "<=" || l.op == "<"
	}
	return l.op == "<" || l.op == ">" || l.op == "<>"
}

// plan traces the expressions of a plan, and returns the sources of its columns. The list may be too short.
func (t *tracer) plan(p planNode, filters bool) (row []sources) {
	if row, ok := t.rows[p]; ok {
		return row
	}
	exprs, as := rowExpressionsOf(p), role{filters: filters, required: true}
	switch n := p.(type) {
	case *scanNode:
		row = columnsOf(n)
		exprs = slices.Clone(n.filter)
		for _, b := range n.bounds {
			if !n.follow && !b.onTime { // the others are in the filter, or a tail's start
				exprs = append(exprs, b.cond)
			}
		}
	case *readNode:
		row = columnsOf(&scanNode{rel: n.pages, follow: n.leads})
	case *joinNode:
		row, as.filters = t.join(n, filters), filters && n.kind == innerJoin
	case *lookupNode:
		row = t.plan(n.each, filters)
	case *filterNode:
		row = t.plan(n.input, filters)
	default:
		as = role{}
		for _, in := range p.children() {
			for i, s := range t.plan(in, filters) {
				row = append(row, make([]sources, max(0, i+1-len(row)))...)
				row[i] = row[i].with(s)
			}
		}
	}
	trace := func(e expr) sources { return t.expr(e, row, as) }
	values := mapped(exprs, trace)
	switch n := p.(type) {
	case *projectNode:
		row = values
	case *appendNode:
		t.noteHistories(row)
	case *aggNode:
		aggregates := mapped(n.calls, func(c *aggCall) sources {
			isExtreme := strings.HasPrefix(c.text, "max(") || strings.HasPrefix(c.text, "min(")
			return mapped(trace(conjunction(c.args)), func(s scanColumn) scanColumn { s.isExtreme = isExtreme; return s })
		})
		row = slices.Concat(padded(row, n.width), aggregates, values[:len(n.keys)])
	}
	t.work.step(1 + len(row))
	t.rows[p] = row
	return row
}

// noteHistories finds the tails that share a column of a union with a scan of their stream at the snapshot.
func (t *tracer) noteHistories(row []sources) {
	for _, column := range row {
		t.work.step(len(column))
		for _, c := range column {
			isHistory := func(h scanColumn) bool {
				isSame := c.scan.name != nil || h.scan.rel.Desc().OID == c.scan.rel.Desc().OID
				return isSame && h.name == c.name && !h.isTail() && !t.rule.forEachEntry[h.scan]
			}
			t.continued[c.scan] = t.continued[c.scan] || slices.ContainsFunc(column, isHistory)
		}
	}
}

func columnsOf(scan *scanNode) []sources {
	return mapped(scan.rel.Desc().Columns, func(c relation.Column) sources { return sources{{scan: scan, name: c.Name}} })
}

func padded(row []sources, width int) []sources {
	return append(slices.Clip(row), make([]sources, max(0, width-len(row)))...)[:width]
}

func (t *tracer) join(n *joinNode, filters bool) []sources {
	left := padded(t.plan(n.left, filters && !n.preserves(rightSide)), n.leftWidth)
	t.name(n.lateralReads, left)
	row := slices.Concat(left, t.plan(n.right, filters && !n.preserves(leftSide)))
	for i, s := range row {
		if (i < n.leftWidth && n.preserves(rightSide)) || (i >= n.leftWidth && n.preserves(leftSide)) {
			row[i] = mapped(s, func(c scanColumn) scanColumn { c.isPadded = true; return c })
		}
	}
	return row
}

// name makes some columns of a row known to the subquery or the lateral side that reads them.
func (t *tracer) name(reads []expr, row []sources) {
	for _, read := range reads {
		if c, ok := read.(*column); ok {
			t.named[c.name] = t.expr(c, row, role{})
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
		all = padded(row, x.index+1)[x.index]
	case *computed:
		return padded(row, *x.slot+1)[*x.slot]
	case *outerColumn:
		return t.named[x.name]
	case *slot:
		return t.slots[x]
	case *junction:
		inner.required = as.required && !x.or
	case *negation, *boolTest:
		inner.negated = true
	}
	if q := queryOf(e); q != nil {
		all = t.subquery(e, row, as)
		_, isIn := e.(*quantifiedQuery)
		inner.required = isIn
	}
	operands := mapped(e.inputs(), func(in expr) sources { return t.expr(in, row, inner) })
	for _, s := range operands {
		all = all.with(s)
	}
	switch x := e.(type) {
	case *call2:
		if x.name == "%" || x.name == "mod" || x.name == "&" { // it divides a stream among readers
			return nil
		}
		commuted := operators[x.name].commuted
		if x.name == "<>" {
			commuted = x.name
		}
		if commuted != "" {
			t.link(tailLink{tailSide: x.left, op: x.name, otherSide: x.right, role: as}, operands[0], operands[1])
			t.link(tailLink{tailSide: x.right, op: commuted, otherSide: x.left, role: as}, operands[1], operands[0])
		}
	case *quantified:
		t.link(tailLink{tailSide: x.left, op: x.compare.name, otherSide: x.array, role: as}, operands[0], operands[len(operands)-1])
	case *nullTest:
		for _, c := range all {
			t.avoided[c.scan] = t.avoided[c.scan] || (c.isPadded && x.not == as.negated)
		}
	}
	if as.required {
		t.condition(e, all)
	}
	return all
}

// subquery returns the sources of a scalar subquery. Those of IN get to its comparison through the slots.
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
		t.slots[in.slots[i]] = mapped(result[i], func(c scanColumn) scanColumn { c.isExtreme = c.isExtreme || in.all; return c })
	}
	return nil
}

// link notes a comparison for each tail among its own sources, unless it compares two values of one entry.
func (t *tracer) link(l tailLink, own, others sources) {
	if len(others) == 0 {
		others = sources{{}}
	}
	for _, l.tail = range own {
		if l.tail.isTail() && !slices.ContainsFunc(others, func(c scanColumn) bool { return c.scan == l.tail.scan }) {
			t.work.step(len(others))
			for _, l.other = range others {
				t.links = append(t.links, l)
			}
		}
	}
}

// condition notes a condition that rows must satisfy.
func (t *tracer) condition(cond expr, all sources) {
	isPosition := func(c scanColumn) bool { return t.rule.positions[c.scan] }
	t.rule.refuse(slices.ContainsFunc(all, isPosition) && slices.ContainsFunc(all, scanColumn.isTail), errLeftOfTail)
	low, high, readsRow := columnRange(cond)
	if !readsRow || low != high || readsOuter(cond) || contains(cond, isSlot) {
		return
	}
	cond = rewrite(cond, func(e expr) expr {
		if _, ok := e.(*column); ok {
			return newConstant(datum.String("x"), datum.TextOID)
		}
		return nil
	})
	for _, c := range all {
		t.filters[c] = append(t.filters[c], cond)
	}
}
