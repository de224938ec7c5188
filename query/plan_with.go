package query

import pg_query "github.com/pganalyze/pg_query_go/v5"

// withNode wraps a query that has a volatile WITH query whose rows depend on an outer row or a recursion. All readers
// of that WITH query share its rows. The rows are discarded when the query is opened again, for the next outer row or
// the next step of the recursion.
type withNode struct {
	input planNode
	cte   *cte
}

// withRedrawn wraps p in a withNode for each query of the WITH clause w that needs one. w may be nil. Otherwise its
// queries must already be in the scope s.
func withRedrawn(p planNode, w *pg_query.WithClause, s *scope) planNode {
	for _, n := range w.GetCtes() {
		if c := s.ctes[n.GetCommonTableExpr().Ctename]; c.volatile && c.varies() {
			p = &withNode{input: p, cte: c}
		}
	}
	return p
}

func (n *withNode) children() []planNode              { return []planNode{n.input} }
func (n withNode) with(in []planNode) planNode        { n.input = in[0]; return &n }
func (n *withNode) needs(columns columnSet) columnSet { return columns }
func (n *withNode) pass(h hint) (hint, bool)          { return h, false }
func (n *withNode) estimate(x *explainer) Estimate    { return x.estimateInputs(n) }
func (n *withNode) explain(x *explainer) *ExplainNode { return x.describe(n.input) }

func (n *withNode) open(r *run, outer *frame) (Rows, error) {
	former, ok := r.shared[n.cte].(*sharedRows)
	delete(r.shared, n.cte)
	if ok {
		former.kept.clear()
		if err := former.Close(); err != nil {
			return nil, err
		}
	}
	return n.input.open(r, outer)
}
