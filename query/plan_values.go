package query

import (
	"context"

	"github.com/walle-log/walle/query/relation"
)

// resultNode is the FROM of a SELECT without FROM: one row without columns.
type resultNode struct{}

func (resultNode) open(*run, *frame) (Rows, error) { return relation.RowsOf([]Value{}), nil }
func (resultNode) children() []planNode            { return nil }

func (resultNode) estimate(*explainer) Estimate    { return EstimateValues(1) }
func (resultNode) explain(*explainer) *ExplainNode { return &ExplainNode{Type: "Result"} }

// valuesNode makes the rows of VALUES, which has at least one.
type valuesNode struct{ rows [][]expr }

func (n *valuesNode) children() []planNode { return nil }

func (n *valuesNode) estimate(*explainer) Estimate {
	e := EstimateValues(len(n.rows))
	e.Width = widthOfTypes(typesOf(n.rows[0]))
	return e
}

func (n *valuesNode) explain(*explainer) *ExplainNode { return &ExplainNode{Type: "Values Scan"} }

func (n *valuesNode) open(r *run, outer *frame) (Rows, error) {
	return &valuesRows{base: base{row: make([]Value, len(n.rows[0]))}, rows: n.rows, f: frame{outer: outer, run: r}}, nil
}

type valuesRows struct {
	base
	rows [][]expr
	f    frame
}

func (it *valuesRows) Next(ctx context.Context) bool {
	if len(it.rows) == 0 || it.err != nil {
		return false
	}
	it.err = evalRow(it.rows[0], &it.f, it.row)
	it.rows = it.rows[1:]
	return it.err == nil
}

func (it *valuesRows) Close() error { return nil }
