package query

import (
	"cmp"
	"context"
	"math"
	"math/bits"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
)

// limitNode is LIMIT and OFFSET, either of which may be nil. For WITH TIES, ties holds the sort keys, and the node
// also returns the rows that tie with the last one.
type limitNode struct {
	input         planNode
	limit, offset expr
	ties          []sortKey
}

func (n *limitNode) children() []planNode              { return []planNode{n.input} }
func (n limitNode) with(in []planNode) planNode        { n.input = in[0]; return &n }
func (n *limitNode) needs(columns columnSet) columnSet { return columns.with(keyExprs(n.ties)...) }
func (n *limitNode) pass(h hint) (hint, bool)          { return h, false }

// estimate scales the cost of the input by the fraction of its rows that the limit reads.
func (n *limitNode) estimate(x *explainer) Estimate {
	e := n.input.estimate(x)
	count := func(n expr, unknown float64) float64 {
		if n == nil || readsOuter(n) || isVolatile(n) {
			return unknown
		}
		v, err := n.eval(&frame{run: x.run})
		if err != nil || v.IsNull() {
			return unknown
		}
		return max(float64(v.Int()), 0)
	}
	skip := min(count(n.offset, 0), e.Rows)
	rows := min(count(n.limit, e.Rows), e.Rows-skip)
	if e.Rows > 0 {
		run := (e.Total - e.Startup) / e.Rows
		e.Startup, e.Total = e.Startup+run*skip, e.Startup+run*(skip+rows)
	}
	e.Rows = rows
	return e
}

func (n *limitNode) explain(x *explainer) *ExplainNode { return x.over("Limit", &n.input) }

func (n *limitNode) counts(f *frame) (limit, offset int64, err error) {
	if f.run.follows && follows(n.input) {
		defer f.run.leaveSnapshot(f.run.enterSnapshot())
	}
	if limit, err = countOf(n.limit, f, -1, pgerrcode.InvalidRowCountInLimitClause, "LIMIT"); err == nil {
		offset, err = countOf(n.offset, f, 0, pgerrcode.InvalidRowCountInResultOffsetClause, "OFFSET")
	}
	return limit, offset, err
}

func (n *limitNode) open(r *run, outer *frame) (Rows, error) {
	limit, offset, err := n.counts(&frame{outer: outer, run: r})
	if err != nil {
		return nil, err
	}
	if limit == 0 {
		return relation.RowsOf(), nil // nothing is evaluated
	}
	in, err := n.input.open(r, outer)
	if err != nil {
		return nil, err
	}
	return &limitRows{Rows: in, left: limit, skip: offset, ties: n.ties, f: frame{outer: outer, run: r}}, nil
}

// firstCounts evaluates LIMIT and OFFSET for a step below the limit, and returns their sum. The sum is 0 if all rows
// are needed.
func firstCounts(counts []expr, f *frame) (sum, offset int64, err error) {
	for i, e := range counts {
		if e == nil {
			continue
		}
		v, err := e.eval(f)
		if err != nil || i == 0 && v.IsNull() {
			return 0, 0, err
		}
		if v.Int() < 0 || v.Int() > math.MaxInt64-sum {
			return 0, 0, nil // the limit node itself rejects the value, or treats it as no limit
		}
		sum += v.Int()
		if i > 0 {
			offset = v.Int()
		}
	}
	return sum, offset, nil
}

func countOf(e expr, f *frame, absent int64, code, word string) (int64, error) {
	if e == nil {
		return absent, nil
	}
	v, err := e.eval(f)
	if err != nil || v.IsNull() {
		return absent, err
	}
	if v.Int() < 0 {
		return 0, pgerror.Newf(code, "%s must not be negative", word)
	}
	return v.Int(), nil
}

type limitRows struct {
	Rows
	left, skip int64  // left is -1 without a limit
	passed     uint64 // rows of the offset that were read
	ties       []sortKey
	last       []Value // keys of the last row within the limit
	f          frame
	err        error
}

func (it *limitRows) Next(ctx context.Context) bool {
	for ; it.skip > 0; it.skip-- {
		if !it.Rows.Next(ctx) {
			return false
		}
		it.passed++
		if bits.OnesCount64(it.passed) == 1 { // try to skip only at powers of two, since the input may not support skipping
			it.skip -= relation.Skip(it.Rows, it.skip-1)
		}
	}
	if it.left == 0 {
		return it.ties != nil && it.last != nil && it.nextTie(ctx)
	}
	if !it.Rows.Next(ctx) {
		if it.Rows.Err() != relation.ErrPaused {
			it.left, it.last = 0, nil
		}
		return false
	}
	if it.left > 0 {
		it.left--
	}
	if it.left == 0 && it.ties != nil {
		it.last, it.err = it.keys()
	}
	return it.err == nil
}

func (it *limitRows) nextTie(ctx context.Context) bool {
	if !it.Rows.Next(ctx) {
		it.last = nil
		return false
	}
	keys, err := it.keys()
	it.err = err
	if err != nil || compareKeys(it.ties, keys, it.last) != 0 {
		it.last = nil
		return false
	}
	return true
}

func (it *limitRows) keys() ([]Value, error) {
	it.f.row = it.Rows.Row()
	keys := make([]Value, len(it.ties))
	err := evalAll(keyExprs(it.ties), &it.f, keys)
	return datum.CloneRow(keys), err
}

func (it *limitRows) Err() error { return cmp.Or(it.err, it.Rows.Err()) }
