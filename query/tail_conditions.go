package query

import (
	"slices"
	"strings"

	"github.com/walle-log/walle/query/pgerror"
)

// Two kinds of conditions obey the rule of tail_rule.go, but would silently lose entries. This file detects them.
//
//	SELECT * FROM tail('s') WHERE appended_at > now() - interval '1 hour'   -- the tail begins after these entries
//	SELECT * FROM tail('s') WHERE k NOT IN (SELECT k FROM s)                -- each entry finds itself

var errFindsItself = pgerror.Unsupported("a search for missing rows in the stream of a tail, in which an entry can find itself,").
	WithHint("Say which entries count, as in NOT EXISTS (SELECT FROM s WHERE s.k = t.k AND s.entry_id < t.entry_id).")

// checkConditions refuses a condition under which an entry would find itself. It also marks a tail whose conditions ask
// for entries that may already exist. If such a tail names no first entry, it would begin after those entries, so it
// fails unless its stream is empty.
func (c *tailRule) checkConditions(root planNode, w *work) {
	t := tracer{work: w, rows: map[planNode][]sources{}, outer: map[any]sources{}, avoided: map[*scanNode]bool{}}
	t.plan(root, true)
	for _, x := range t.tests {
		tail, other := x.column.scan, x.other.scan
		if !tail.follow {
			continue
		}
		w.step(len(t.tests))
		c.refuse(c.positions[other], errLeftOfTail)
		tail.asksEarlier = tail.asksEarlier || (t.asksEarlier(x) && !c.isContinued(tail, t.united))
		beatsItself := x.other.isExtreme && x.other.name == x.column.name && (x.op == "<" || x.op == ">")
		if c.forEachEntry[other] && (t.avoided[other] || beatsItself) && !t.separates(tail, other) {
			tail.avoids = append(tail.avoids, other.rel.Desc().OID)
			c.refuse(tail.name == nil && tail.mayFollow(other), errFindsItself)
		}
	}
}

// mayFollow reports whether the tail n and an ordinary scan may read the same stream.
func (n *scanNode) mayFollow(other *scanNode) bool {
	return !other.follow && (n.name != nil || n.rel.Desc().OID == other.rel.Desc().OID)
}

// isContinued reports whether one column of a union combines a tail with a scan of the same stream's history.
func (c *tailRule) isContinued(tail *scanNode, united []sources) bool {
	return slices.ContainsFunc(united, func(s sources) bool {
		return slices.ContainsFunc(s, func(h scanColumn) bool {
			return tail.mayFollow(h.scan) && !c.forEachEntry[h.scan] && slices.Contains(s, scanColumn{scan: tail, name: h.name})
		})
	})
}

// asksEarlier reports whether a test chooses the entries of a tail by their position (entry_id, appended_at or
// version), and so may ask for entries that already exist. An upper limit does not count.
func (t *tracer) asksEarlier(x columnTest) bool {
	isUpperLimit := !x.negated && strings.HasPrefix(x.op, "<") && bareColumn(x.left) != nil
	isKey := func(k columnTest) bool { return k.other.scan == x.other.scan && k.op == "=" && !k.column.isPosition() }
	switch {
	case !x.filters || !x.column.isPosition() || isUpperLimit || x.op == "<>" || x.right == nil:
		return false
	case x.other.scan == nil:
		return x.op != "=" || x.column.name == "entry_id" || x.column.name == "appended_at"
	}
	// If the scans are also joined by a key, a time or a version only chooses among the matching rows.
	return x.other.name != x.column.name && (x.column.name == "entry_id" || !slices.ContainsFunc(t.tests, isKey))
}

// separates reports whether the conditions guarantee that an entry of the tail cannot match itself when the other scan
// reads it.
func (t *tracer) separates(tail, other *scanNode) bool {
	isFixedEnd := func(b bound) bool { return b.isLast() && !variesByOuterRow(b.value) }
	return slices.ContainsFunc(other.bounds, isFixedEnd) || slices.ContainsFunc(t.tests, func(x columnTest) bool {
		contradicts := func(y columnTest) bool { return y.column.scan == other && y.required && x.contradicts(y) }
		return x.column.scan == tail && x.required &&
			((x.other.scan == other && x.excludesItself()) || slices.ContainsFunc(t.tests, contradicts))
	})
}

// excludesItself reports whether the test keeps an entry from matching itself. In these examples, t is the tail and o
// is the other scan: t.parent = o.id, t.entry_id > o.entry_id, and t.version - 1 = o.version.
func (x columnTest) excludesItself() bool {
	calls := func(e expr, name string) bool { c, ok := e.(*call2); return ok && c.name == name }
	switch {
	case x.column.name != x.other.name || x.other.isExtreme:
		return x.column.name != x.other.name
	case calls(x.left, "-") || calls(x.right, "+"):
		return x.op == "=" || x.op == ">=" || x.op == ">"
	case calls(x.left, "+") || calls(x.right, "-"):
		return x.op == "=" || x.op == "<=" || x.op == "<"
	}
	return x.op == "<" || x.op == ">" || x.op == "<>"
}

// contradicts reports whether x and y are different filters on the same column, and one of them allows only a single
// value, as kind = 'paid' does.
func (x columnTest) contradicts(y columnTest) bool {
	areFilters := x.column.name == y.column.name && x.other.scan == nil && y.other.scan == nil
	isSame := x.op == y.op && (x.right == nil || x.right.String() == y.right.String())
	return areFilters && !isSame && (x.op == "=" || y.op == "=" || x.op == isNullOp || y.op == isNullOp)
}
