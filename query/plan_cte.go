package query

import (
	"cmp"
	"context"

	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/query/relation"
)

// cte is a WITH query.
type cte struct {
	name    string
	columns []outColumn
	q       *query
	depth   int  // the depth of its plan, including the WITH queries that it reads
	uses    *int // the number of readers, shared with the copies that hints make
	// The field materialized stands for AS MATERIALIZED, which keeps hints out of the query. notMaterialized stands
	// for AS NOT MATERIALIZED.
	materialized, notMaterialized bool
	// volatile says that each execution may return different rows, so the query must run only once.
	volatile bool
	// steps lists the enclosing recursive queries whose work tables this query reads. This query's rows differ in each
	// iteration of those queries.
	steps []*recursion
	// recursive is set while a recursive query's references to itself are analyzed.
	recursive *recursion
}

// varies reports whether the query's rows depend on an enclosing query's row, or on the step of a recursion.
func (c *cte) varies() bool { return c.recursive != nil || c.q.correlated || len(c.steps) > 0 }

// isShared reports whether the query runs once, and keeps its rows for all readers.
func (c *cte) isShared() bool { return *c.uses > 1 && (!c.varies() || c.volatile) }

// cteNode reads a WITH query. The field levels says how many frames further out that query was analyzed.
type cteNode struct {
	cte    *cte
	levels int
}

// reading returns a copy of the reader with a private WITH query that has the given plan. Other readers keep the
// original, since they may need other rows.
func (n *cteNode) reading(plan planNode) *cteNode {
	own, q := *n.cte, *n.cte.q
	own.q, q.plan = &q, plan
	return &cteNode{cte: &own, levels: n.levels}
}

func (n *cteNode) children() []planNode { return []planNode{n.cte.q.plan} }

func (n *cteNode) estimate(x *explainer) Estimate { return x.estimateInputs(n) }

func (n *cteNode) explain(x *explainer) *ExplainNode {
	out := &ExplainNode{Type: "CTE Scan", Relation: n.cte.name}
	x.attach(out, "CTE "+n.cte.name, n.cte, &n.cte.q.plan)
	return out
}

func (n *cteNode) open(r *run, outer *frame) (Rows, error) {
	if err := r.noteOpenedCTE(); err != nil {
		return nil, err
	}
	// The chain of outer frames may end early. A hint can move an uncorrelated subquery further out than it was
	// written, and such a subquery needs no frames.
	for i := 0; i < n.levels && outer != nil; i++ {
		outer = outer.outer
	}
	if !n.cte.isShared() {
		return n.cte.q.plan.open(r, outer)
	}
	shared, err := share(r, n.cte, func() (*sharedRows, error) {
		in, err := n.cte.q.plan.open(r, outer)
		return &sharedRows{in: in, kept: r.buffer("WITH query", n.cte, nil)}, err
	})
	if err != nil {
		return nil, err
	}
	return &cteRows{of: shared}, nil
}

// noteOpenedCTE checks for a cancellation and for a lack of memory while a plan is being opened. Opening can take
// long: if each WITH query reads the previous one twice, the number of iterators doubles at each level.
func (r *run) noteOpenedCTE() error {
	r.openedCTEs++
	if r.openedCTEs%stepsPerLook != 0 {
		return nil
	}
	turn.Step(r.Ctx)
	return cmp.Or(r.Ctx.Err(), r.env.Memory.CheckHeadroom())
}

// sharedRows buffers the rows of a WITH query that has several readers. It reads only as far as the furthest reader,
// so an endless query can be read under a LIMIT.
type sharedRows struct {
	in   Rows
	kept *buffer
	err  error
}

// row returns row i. ok is false if there are fewer rows, or after an error.
func (s *sharedRows) row(ctx context.Context, i int) (row []Value, ok bool) {
	if s.err == relation.ErrPaused {
		s.err = nil
	}
	for i >= s.kept.count && s.err == nil {
		if !s.in.Next(ctx) {
			s.err = s.in.Err()
			return nil, false
		}
		s.err = s.kept.add(s.in.Row())
	}
	if s.err == nil {
		row, s.err = s.kept.row(i)
	}
	return row, s.err == nil
}

func (s *sharedRows) Close() error { return s.in.Close() }

// cteRows is the iterator of one reader of a shared WITH query.
type cteRows struct {
	of   *sharedRows
	next int
	row  []Value
}

func (it *cteRows) Next(ctx context.Context) (ok bool) {
	if it.row, ok = it.of.row(ctx, it.next); ok {
		it.next++
	}
	return ok
}

func (it *cteRows) Row() []Value { return it.row }
func (it *cteRows) Err() error   { return it.of.err }
func (it *cteRows) Close() error { return nil } // the run closes the shared rows
