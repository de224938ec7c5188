package query

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/query/tempfile"
)

// ExplainNode is a step of a plan, as EXPLAIN shows it.
type ExplainNode struct {
	Type     string   // "Stream Scan", "Hash Join"
	Relation string   // the relation that is read, qualified unless its schema is public; or ""
	Indexes  []string // the indexes that the step uses, by their names in CREATE INDEX
	Of       string   // the label of a plan that an expression refers to, such as "SubPlan 1" or "CTE c"; or ""
	Details  []ExplainDetail
	Estimate Estimate
	Actual   *ExplainActual // set by EXPLAIN ANALYZE
	Children []*ExplainNode
}

// ExplainDetail is one line of detail about a step, such as Filter or Sort Key.
type ExplainDetail struct{ Name, Text string }

// ExplainActual describes what happened in a step, summed over all its loops.
type ExplainActual struct {
	Startup, Total time.Duration // the time until the first row of each loop, and until its end
	Rows, Loops    int64
	Read           *ReadActual       // set for a step that reads a relation
	Spilled        *tempfile.Spilled // set for a step that may spill
}

// ReadActual is what a scan has read, before its filter.
type ReadActual struct {
	Rows, Bytes int64
	Spans       []relation.Span // the ranges of entry_id that were requested
}

// Explain describes the plan, with its bounds for args.
func (p *Prepared) Explain(ctx context.Context, args []Value) (tree *ExplainNode, err error) {
	defer pgerror.Recover(&err)
	return p.explain(ctx, args, false)
}

func (p *Prepared) explain(ctx context.Context, args []Value, analyze bool) (tree *ExplainNode, err error) {
	if err := p.MayRun(); err != nil {
		return nil, err
	}
	x := &explainer{run: newRun(ctx, p.env, args), analyze: analyze, several: scansSeveral(p.root),
		seen: map[any]bool{}, steps: map[planNode]ExplainNode{}}
	p.root, tree = x.node(p.root)
	if x.err == nil && tree.textLeft(datum.MaxText, 0) == 0 {
		return nil, errTooComplex("Its plan is too large to be shown.")
	}
	return tree, x.err
}

// Analyze runs the statement, and describes what happened. The statement cannot
// be run any more afterwards.
func (p *Prepared) Analyze(ctx context.Context, args []Value) (tree *ExplainNode, err error) {
	defer pgerror.Recover(&err)
	if tree, err = p.explain(ctx, args, true); err != nil {
		return nil, err
	}
	rows, err := p.Execute(ctx, args)
	if err != nil {
		return nil, err
	}
	for rows.Next(ctx) {
	}
	return tree, cmp.Or(rows.Err(), rows.Close())
}

// explainer walks a plan. With analyze it puts an instrumentedNode around each node, in place: the plan
// cannot be used for anything else afterwards.
type explainer struct {
	run     *run
	analyze bool
	seen    map[any]bool // WITH queries and subqueries that were shown
	// steps holds the steps that have been described. Both inputs of a lookupNode may share a step, whose measurements
	// then appear under both.
	steps     map[planNode]ExplainNode
	estimates map[planNode]Estimate // see estimateInputs
	subplans  int
	several   bool // the plan has several scans, so column names are qualified
	err       error
}

// scansSeveral reports whether a plan has more than one scan. A scan in a WITH query counts once for each reader of
// that query.
func scansSeveral(p planNode) bool {
	scans, repeats := 0, false
	read := map[any]int{}
	walkPlan(p, func(p planNode) bool {
		if _, ok := p.(*scanNode); ok {
			scans++
		}
		if key := sharedPart(p); key != nil {
			read[key]++
			repeats = repeats || (read[key] == 2 && hasScan(p, func(*scanNode) bool { return true }))
		}
		return scans < 2 && !repeats
	})
	return scans > 1 || repeats
}

// textLeft estimates the length of a step's text when it is printed at the given depth, and subtracts that length from
// the parameter bytes. It returns the remainder, or 0 if nothing remains.
func (n *ExplainNode) textLeft(bytes, depth int) int {
	const indentation = 16
	bytes -= indentation * depth
	for _, d := range n.Details {
		bytes -= indentation*depth + len(d.Text)
	}
	for _, c := range n.Children {
		if bytes > 0 {
			bytes = c.textLeft(bytes, depth+1)
		}
	}
	return max(bytes, 0)
}

// node describes n. With analyze, it also returns an instrumented node, which must be run in place of n.
func (x *explainer) node(n planNode) (planNode, *ExplainNode) {
	out := x.describe(n)
	if !x.analyze {
		return n, out
	}
	var actual ExplainActual
	if out.Actual != nil {
		actual = ExplainActual{Read: out.Actual.Read, Spilled: out.Actual.Spilled}
	}
	out.Actual = &actual
	return &instrumentedNode{planNode: n, actual: out.Actual}, out
}

// describe is like the method node, but does not instrument n itself.
func (x *explainer) describe(n planNode) *ExplainNode {
	if again, ok := x.steps[n]; ok {
		return &again
	}
	stopIfEnded(x.run.Ctx)
	estimate := n.estimate(x) // before anything is instrumented
	out := n.explain(x)
	out.Estimate = estimate
	out.Estimate.Rows = max(math.Round(estimate.Rows), 1) // as PostgreSQL does
	x.steps[n] = *out
	return out
}

// The method over describes a node with the given type name and inputs.
func (x *explainer) over(name string, inputs ...*planNode) *ExplainNode {
	out := &ExplainNode{Type: name}
	for _, in := range inputs {
		x.input(out, in)
	}
	return out
}

// input describes an input of a step.
func (x *explainer) input(out *ExplainNode, in *planNode) {
	made, child := x.node(*in)
	*in = made
	out.Children = append(out.Children, child)
}

func (n *ExplainNode) detail(name string, text ...string) {
	if all := strings.Join(text, ", "); all != "" {
		n.Details = append(n.Details, ExplainDetail{name, all})
	}
}

// files makes a node count the data that it spills to files, for EXPLAIN ANALYZE.
func (x *explainer) files(n *ExplainNode, spilled **tempfile.Spilled) {
	if x.analyze {
		*spilled = &tempfile.Spilled{}
		n.Actual = &ExplainActual{Spilled: *spilled}
	}
}

func (x *explainer) equalities(keys []joinKey) string {
	equal := mapped(keys, func(k joinKey) string { return "(" + x.text(k.left) + " = " + x.text(k.right) + ")" })
	return strings.Join(equal, " AND ")
}

// named is an expression that prints as the given name.
type named struct {
	expr
	name string
}

func (n *named) String() string { return n.name }

// unprojected replaces each column in e with the expression by which input computes it, if input is a projection.
func unprojected(e expr, input planNode) expr {
	p, ok := input.(*projectNode)
	if !ok {
		return e
	}
	return rewrite(e, func(e expr) expr {
		if c, ok := e.(*column); ok && c.index < len(p.exprs) {
			return p.exprs[c.index]
		}
		return nil
	})
}

// shown rewrites an expression so that it prints in a readable form, with names instead of column numbers.
func (x *explainer) shown(e expr) expr {
	return rewrite(e, func(e expr) expr {
		switch e := e.(type) {
		case *column:
			return &named{e, x.column(e.name)}
		case *outerColumn:
			return &named{e, e.name}
		case *constant:
			if datum.IsInteger(e.t) && !e.value.IsNull() && e.value.Int() >= 0 {
				return &named{e, fmt.Sprint(e.value.Int())}
			}
		}
		if q, ok := e.(*quantifiedQuery); ok && q.keys != nil {
			return &named{e, "(hashed SubPlan)"}
		}
		if queryOf(e) != nil {
			return &named{e, "(SubPlan)"}
		}
		return nil
	})
}

// column removes the relation from a column's name, unless the plan has several scans.
func (x *explainer) column(name string) string {
	if _, column, ok := strings.Cut(name, "."); ok && !x.several {
		return column
	}
	return name
}

func (x *explainer) text(e expr) string { return x.shown(e).String() }

func (x *explainer) all(list []expr) string { return strings.Join(mapped(list, x.text), " AND ") }

// subqueries describes the queries within expressions.
func (x *explainer) subqueries(n *ExplainNode, list ...expr) {
	for _, e := range list {
		walk(e, func(e expr) bool {
			if q := queryOf(e); q != nil && !x.seen[q] {
				x.subplans++
				x.attach(n, fmt.Sprintf("SubPlan %d", x.subplans), q, &q.plan)
			}
			return true
		})
	}
}

// attach describes a plan that a node refers to, at the first reference.
func (x *explainer) attach(n *ExplainNode, of string, key any, p *planNode) {
	if x.seen[key] {
		return
	}
	x.seen[key] = true
	x.input(n, p)
	n.Children[len(n.Children)-1].Of = of
}

// instrumentedNode measures a step.
type instrumentedNode struct {
	planNode
	actual *ExplainActual
}

// unmeasured unwraps an instrumentedNode. It returns any other node unchanged.
func unmeasured(p planNode) planNode {
	if w, ok := p.(*instrumentedNode); ok {
		return w.planNode
	}
	return p
}

func (w *instrumentedNode) estimate(x *explainer) Estimate { return x.estimateInputs(w) }

func (w *instrumentedNode) open(r *run, outer *frame) (Rows, error) {
	began := time.Now()
	rows, err := w.planNode.open(r, outer)
	spent := time.Since(began)
	w.actual.Loops++
	w.actual.Total += spent
	w.actual.Startup += spent
	if err != nil {
		return nil, err
	}
	return &instrumentedRows{Rows: rows, actual: w.actual, fresh: true}, nil
}

type instrumentedRows struct {
	Rows
	actual *ExplainActual
	fresh  bool // no row yet
}

func (w *instrumentedRows) Next(ctx context.Context) bool {
	began := time.Now()
	more := w.Rows.Next(ctx)
	spent := time.Since(began)
	w.actual.Total += spent
	if w.fresh {
		w.actual.Startup += spent
		w.fresh = false
	}
	if more {
		w.actual.Rows++
	}
	return more
}

// instrumentedRelation measures what is read of a relation.
type instrumentedRelation struct {
	relation.Relation
	read *ReadActual
	node *ExplainNode // of the scan
}

func (w *instrumentedRelation) Scan(ctx context.Context, spec relation.ScanSpec) (Rows, error) {
	spec.Prefilters = nil // without prefilters, every row is counted
	if len(spec.Keys) == 0 || w.Desc().Key != nil && !spec.KeyLeads(w.Desc().Key) {
		w.node.useIndexesOf(spec.Lookups)
	}
	rows, err := w.Relation.Scan(ctx, spec)
	if err != nil {
		return nil, err
	}
	if w.Desc().EntryID >= 0 && len(w.read.Spans) <= spansShown {
		w.read.Spans = append(w.read.Spans, spec.Entries)
	}
	return &readRows{Rows: rows, read: w.read}, nil
}

type readRows struct {
	Rows
	read *ReadActual
}

func (r *readRows) Next(ctx context.Context) bool {
	if !r.Rows.Next(ctx) {
		return false
	}
	r.read.Rows++
	for _, v := range r.Row() {
		r.read.Bytes += widthOf(v)
	}
	return true
}

// widthOf is what PostgreSQL would call the width of a value, in bytes.
func widthOf(v Value) int64 {
	switch v.Kind() {
	case datum.KindNull:
		return 0
	case datum.KindString:
		return int64(len(v.Str()))
	}
	return 8
}

// implements converts a relation to the optional interface T, looking through an instrumentedRelation.
func implements[T any](rel relation.Relation) (T, bool) {
	if w, ok := rel.(*instrumentedRelation); ok {
		rel = w.Relation
	}
	t, ok := rel.(T)
	return t, ok
}
