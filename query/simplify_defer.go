package query

import (
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// A subquery's column may raise an error for a row whose value is never used, because CASE or FILTER skips it, or
// because a join or an EXISTS drops the row. PostgreSQL avoids that error by copying the expression to each place that
// uses it. WALLE computes the column once, where it is written, but defers the error. The error is passed along in
// place of the value, and is raised only where the value is used.

// deferred wraps an expression. If the expression raises a data exception, deferred returns a record that describes
// the error.
type deferred struct{ expr }

func (d *deferred) inputs() []expr      { return []expr{d.expr} }
func (d *deferred) with(in []expr) expr { return &deferred{in[0]} }

func (d *deferred) eval(f *frame) (Value, error) {
	v, err := d.expr.eval(f)
	if e, ok := err.(*pgerror.Error); ok && pgerrcode.IsDataException(e.Code) {
		texts := []Value{datum.String(e.Code), datum.String(e.Message), datum.String(e.Detail), datum.String(e.Hint)}
		return datum.RecordValue(&datum.Record{Fields: texts}), nil
	}
	return v, err
}

// raising reads a deferred column, and raises its error if it holds one.
type raising struct{ expr }

func (r *raising) inputs() []expr      { return []expr{r.expr} }
func (r *raising) with(in []expr) expr { return &raising{in[0]} }

func (r *raising) eval(f *frame) (Value, error) {
	v, err := r.expr.eval(f)
	if v.Kind() == datum.KindRecord {
		texts := datum.CloneRow(v.Record().Fields)
		return Value{}, &pgerror.Error{Code: texts[0].Str(), Message: texts[1].Str(), Detail: texts[2].Str(), Hint: texts[3].Str()}
	}
	return v, err
}

// deferErrors defers the errors of the input columns that a projection or an aggregation uses. p must be the
// simplifier's own copy. The set demanded has the columns of p that the steps above read.
func (s *simplifier) deferErrors(p planNode, demanded columnSet) {
	switch n := p.(type) {
	case *projectNode:
		if _, scans := n.input.(*scanNode); !scans {
			n.exprs = slices.Clone(n.exprs)
			s.deferFor(placesOf(n.exprs, nil), &n.input, columnSet{}, false)
		}
	case *aggNode:
		plain := make(columnSet, len(n.keep))
		for i, kept := range n.keep {
			plain[i] = kept && demanded.has(i)
		}
		n.keys, n.calls = slices.Clone(n.keys), slices.Clone(n.calls)
		uses, filters := placesOf(n.keys, nil), false
		for i, c := range n.calls {
			c = new(*c)
			n.calls[i], c.args, c.order = c, slices.Clone(c.args), slices.Clone(c.order)
			uses = append(append(uses, &c.filter), placesOf(c.args, c.order)...)
			plain = plain.with(c.direct...)
			filters = filters || c.filter != nil
		}
		s.deferFor(uses, &n.input, plain, filters)
	}
}

// deferFor defers the errors of the input columns that the given expressions read, except for the columns in the set
// plain. The parameter spares says that the expressions are not evaluated for every row.
func (s *simplifier) deferFor(uses []*expr, input *planNode, plain columnSet, spares bool) {
	for _, use := range uses {
		walk(*use, func(e expr) bool {
			switch e.(type) {
			case *caseExpr, *coalesce, *junction:
				spares = true
			}
			if q := queryOf(e); q != nil {
				plain = plain.with(q.outerReads...)
			}
			return true
		})
	}
	done := columnSet{}
	for _, use := range uses {
		*use = rewrite(*use, func(e expr) expr {
			c, ok := e.(*column)
			if !ok || plain.has(c.index) {
				return nil
			}
			if !done.has(c.index) {
				deferring := s.deferring(*input, c.index, spares)
				if deferring == nil {
					plain.add(c.index)
					return nil
				}
				*input = deferring
				done.add(c.index)
			}
			return &raising{c}
		})
	}
}

// deferring returns a copy of p in which the errors of a column are deferred. It returns nil if the column cannot fail,
// or if its value is used for every row anyway. It also returns nil if a step between p and the column's projection
// reads the column.
func (s *simplifier) deferring(p planNode, index int, spares bool) planNode {
	s.effort--
	if s.effort < 0 {
		return nil
	}
	var readers [2][]expr
	switch n := p.(type) {
	case *frameNode, *oneTimeFilterNode:
	case *filterNode:
		readers[0] = []expr{n.cond}
		spares = spares || correlates(n.cond) // the hint of an uncorrelated condition has already dropped the row
	case *joinNode:
		return s.deferringJoin(*n, index)
	case *projectNode:
		e := n.exprs[index]
		c, handsThrough := e.(*column)
		if !handsThrough && spares && mayFail(e) && !mayHaveEffects(e) && e.typ() != datum.RecordOID {
			n = new(*n)
			n.exprs = slices.Clone(n.exprs)
			n.exprs[index] = &deferred{e}
			return n
		}
		if !handsThrough {
			return nil
		}
		readers, index = [2][]expr{n.exprs[:index], n.exprs[index+1:]}, c.index
	default:
		return nil
	}
	if input := s.deferring(p.children()[0], index, spares); input != nil && !readsColumn(index, readers[:]...) {
		return p.(step).with([]planNode{input})
	}
	return nil
}

func (s *simplifier) deferringJoin(n joinNode, index int) planNode {
	side, at := &n.left, index
	if index >= n.leftWidth {
		side, at = &n.right, index-n.leftWidth
	}
	if *side = s.deferring(*side, at, true); *side == nil || readsColumn(index, n.conds, n.lateralReads) {
		return nil
	}
	return &n
}

func readsColumn(index int, lists ...[]expr) bool {
	return columnSet{}.with(slices.Concat(lists...)...).has(index)
}
