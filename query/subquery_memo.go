package query

import (
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/memory"
)

// memo caches the results of a correlated subquery, keyed by the values that the subquery reads from the enclosing
// row. For example, an average over all rows of the same category is computed once for each category, and not for each
// row.
type memo struct {
	// frame identifies one opening of the enclosing query. The rows of the queries further out do not change during one
	// opening, so the cache key need not include them.
	frame   *frame
	results map[string]Value
	kept    memory.Budget
	full    bool
	reads   []Value
	key     []byte
}

// worthRemembering is how many rows a subquery must examine before its result is worth caching.
const worthRemembering = 32

// remembered returns the cached result for an equal row, or else calls compute.
func (q *query) remembered(f *frame, compute func() (Value, error)) (Value, error) {
	m, _ := f.run.shared[q].(*memo)
	if m != nil && m.frame == f && m.makeKey(q) {
		if v, ok := m.results[string(m.key)]; ok {
			return v, nil
		}
	}
	began := f.run.Ticks
	v, err := compute()
	if err != nil || f.run.Ticks-began < worthRemembering {
		return v, err
	}
	if m == nil || m.frame != f {
		m = &memo{frame: f, results: map[string]Value{}, kept: f.run.NewBudget("subquery").At(q)}
		m.reads = make([]Value, len(q.memoKeys))
		f.run.keep(q, m)
	}
	if m.full || !m.makeKey(q) {
		return v, nil
	}
	m.full = !m.kept.Fits(int64(len(m.key)) + v.Size() + keySize)
	if !m.full {
		m.results[string(m.key)] = v
	}
	return v, nil
}

// makeKey builds the cache key for the current row. It encodes the values exactly, since a subquery can tell 1.0 from
// 1.00. ok is false if evaluating one of the values fails.
func (m *memo) makeKey(q *query) (ok bool) {
	if evalAll(q.memoKeys, m.frame, m.reads) != nil {
		return false
	}
	m.key = datum.AppendRow(m.key[:0], m.reads)
	return true
}

// dependencies returns the expressions over the enclosing row that determine a subquery's result. If the subquery
// reads that row only in the keys of its lookup, it returns those keys. They make a better cache key: many rows have
// the same doc ->> 'kind', but few have the same doc.
func (q *query) dependencies() []expr {
	lookup := ownLookup(q.plan)
	if lookup == nil || contains(conjunction(lookup.rest), isOuterColumn) {
		return q.outerReads
	}
	var keys []expr
	references := map[*outerColumn]bool{} // each reference has added one element to outerReads
	for _, key := range lookup.keys {
		keys = append(keys, asEnclosing(key.left))
		walk(key.left, func(e expr) bool {
			if c, ok := e.(*outerColumn); ok && c.level == 1 {
				references[c] = true
			}
			return true
		})
	}
	if len(references) != len(q.outerReads) {
		return q.outerReads
	}
	return keys
}

// ownLookup returns the lookup for a query's own WHERE, or nil.
func ownLookup(p planNode) *lookupNode {
	switch n := p.(type) {
	case *lookupNode:
		return n
	case *projectNode, *aggNode, *filterNode, *sortNode, *limitNode, *distinctNode, *dropColumnsNode:
		return ownLookup(p.children()[0])
	}
	return nil
}

// asEnclosing rewrites a subquery's expression over outer rows, so that the enclosing query can evaluate it.
func asEnclosing(e expr) expr {
	return rewrite(e, func(e expr) expr {
		switch c, ok := e.(*outerColumn); {
		case !ok:
			return nil
		case c.level > 1:
			return deepen(c, -1)
		case c.slot != nil:
			return &computed{slot: c.slot, t: c.t, text: c.name}
		default:
			return &column{index: c.index, t: c.t, typmod: -1, name: c.name}
		}
	})
}
