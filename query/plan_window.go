package query

import (
	"cmp"
	"context"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/tempfile"
)

// windowNode computes window functions, and appends the results to the rows.
type windowNode struct {
	input   planNode
	width   int
	calls   []*windowCall
	passes  [][]*windowCall   // see windowPasses
	spilled *tempfile.Spilled // for EXPLAIN ANALYZE; or nil
}

func (n *windowNode) children() []planNode       { return []planNode{n.input} }
func (n windowNode) with(in []planNode) planNode { n.input = in[0]; return &n }

func (n *windowNode) needs(columns columnSet) columnSet {
	for _, c := range n.calls {
		c.eachExpr(func(e *expr) { columns = columns.with(*e) })
	}
	return columns
}

func (n *windowNode) pass(h hint) (hint, bool) {
	splits := func(c *windowCall) bool { return !h.isAmong(c.partition) }
	return h, treatsEqualsAlike(h.cond) && !slices.ContainsFunc(n.calls, splits)
}

func (n *windowNode) estimate(x *explainer) Estimate { return x.estimateInputs(n) }

func (n *windowNode) explain(x *explainer) *ExplainNode {
	out := x.over("WindowAgg", &n.input)
	x.files(out, &n.spilled)
	return out
}

func (n *windowNode) open(r *run, outer *frame) (Rows, error) {
	f := frame{outer: outer, run: r}
	offsets, err := tryMapped(n.passes, func(calls []*windowCall) ([]frameOffsets, error) {
		return tryMapped(calls, func(c *windowCall) (frameOffsets, error) { return c.offsets(f) })
	})
	if err != nil {
		return nil, err
	}
	in, err := n.input.open(r, outer)
	if err != nil {
		return nil, err
	}
	carrier := newCarrier(n.needs(columnSet{}))
	in = &widerRows{Rows: in, carrier: carrier, width: n.width, row: make([]Value, n.width+len(n.calls))}
	for i, calls := range n.passes {
		if in, err = n.window(in, f, calls, offsets[i]); err != nil {
			return nil, err
		}
	}
	return &carriedRows{Rows: in, of: carrier}, nil
}

// windowPasses groups the calls that are computed together, after one sort. Calls over the same window share a pass, so
// that they see equal rows in the same order. A call comes after the passes of any calls in its arguments.
func windowPasses(calls []*windowCall) (passes [][]*windowCall) {
	passOf := map[*int]int{}      // by the slot of a call
	latestFor := map[string]int{} // by the text of a window
	for _, c := range calls {
		earliest := 0
		for _, arg := range c.args {
			walk(arg, func(e expr) bool {
				if result, ok := e.(*computed); ok {
					earliest = max(earliest, passOf[result.slot])
				}
				return true
			})
		}
		window := c.window()
		if latestFor[window] <= earliest { // passes count from 1 here
			passes = append(passes, nil)
			latestFor[window] = len(passes)
		}
		pass := latestFor[window]
		passes[pass-1], passOf[&c.slot] = append(passes[pass-1], c), pass
	}
	return passes
}

// widerRows extends each row with empty columns for the results of the window functions.
type widerRows struct {
	Rows
	carrier *carrier
	width   int
	row     []Value
}

func (it *widerRows) Row() []Value {
	copy(it.row, it.carrier.hold(it.Rows.Row()[:it.width]))
	return it.row
}

// keys returns the sort keys of the window: PARTITION BY, then ORDER BY.
func (c *windowCall) keys() []sortKey {
	return append(mapped(c.partition, func(e expr) sortKey { return sortKey{e: e} }), c.order...)
}

// offsets evaluates the offsets of the window frame. They are the same for all rows, and an invalid offset is an error
// even if there are no rows.
func (c *windowCall) offsets(f frame) (o frameOffsets, err error) {
	if o.start, err = c.frame.start.distanceFrom(f, "starting"); err == nil {
		o.end, err = c.frame.end.distanceFrom(f, "ending")
	}
	return o, err
}

func (b frameBound) distanceFrom(f frame, word string) (Value, error) {
	if b.offset == nil {
		return Value{}, nil
	}
	v, err := b.offset.eval(&f)
	switch {
	case err != nil:
		return Value{}, err
	case v.IsNull():
		return Value{}, pgerror.Newf(pgerrcode.NullValueNotAllowedDataException, "frame %s offset must not be null", word)
	case b.distance == nil && v.Int() < 0:
		return Value{}, pgerror.Newf(pgerrcode.InvalidPrecedingOrFollowingSize, "frame %s offset must not be negative", word)
	}
	return v, nil
}

// window sorts the rows for one window, and returns an iterator that computes the window's calls.
func (n *windowNode) window(in Rows, f frame, calls []*windowCall, offsets []frameOffsets) (Rows, error) {
	b, keys := f.run.rowBudget("window", calls[0]), calls[0].keys()
	s := &firstRows{rowSorter: rowSorter{by: keys, run: f.run, kept: &b, spilled: n.spilled}}
	if len(keys) > 0 {
		_, err := (&sortNode{keys: keys}).collect(in, &f, &horizon{sort: s})
		if err := cmp.Or(err, in.Close()); err != nil {
			return nil, err
		}
		if in, err = s.finish(); err != nil {
			return nil, err
		}
	}
	p := &partition{rows: f.run.buffer("window", &calls[0], n.spilled), by: &s.rowSorter, keys: len(calls[0].partition)}
	it := &windowRows{in: in, run: f.run, part: p, base: base{row: make([]Value, n.width+len(n.calls))}}
	for i, c := range calls {
		it.windows = append(it.windows, &window{partition: p, call: c, f: f, offsets: offsets[i]})
	}
	return it, nil
}

// windowRows computes the functions of one window, partition by partition.
type windowRows struct {
	base
	in      Rows // sorted
	run     *run
	part    *partition
	windows []*window
	begun   bool
	more    bool // the input is on the first row of the next partition
}

func (it *windowRows) Next(ctx context.Context) bool {
	if it.err != nil {
		return false
	}
	it.part.current++
	if it.part.current >= it.part.rows.count {
		if !it.begun {
			it.begun, it.more = true, it.in.Next(ctx)
		}
		if !it.more {
			return it.fail(it.in.Err())
		}
		if it.err = it.turn(ctx); it.err != nil {
			return false
		}
	}
	it.err = cmp.Or(it.run.Tick(), it.compute())
	return it.err == nil
}

// turn reads the next partition.
func (it *windowRows) turn(ctx context.Context) error {
	p := it.part
	p.rows.clear()
	*p = partition{rows: p.rows, by: p.by, keys: p.keys}
	for {
		if err := cmp.Or(it.run.Tick(), p.rows.add(it.in.Row())); err != nil {
			return err
		}
		if it.more = it.in.Next(ctx); !it.more {
			break
		}
		last, err := p.rows.row(p.rows.count - 1)
		if err != nil {
			return err
		}
		if p.compare(last, it.in.Row(), 0, p.keys) != 0 {
			break
		}
	}
	for _, w := range it.windows {
		*w = window{partition: p, call: w.call, f: w.f, offsets: w.offsets}
		if w.call.agg != nil {
			w.agg = newMovingAggregate(w.call)
		}
	}
	return it.in.Err()
}

// compute makes the current row.
func (it *windowRows) compute() error {
	if err := it.part.move(); err != nil {
		return err
	}
	row, err := it.part.rows.row(it.part.current)
	if err != nil {
		return err
	}
	copy(it.row, row)
	for _, w := range it.windows {
		if it.row[w.call.slot], err = w.value(); err != nil {
			return err
		}
	}
	return nil
}

func (it *windowRows) Close() error {
	it.part.rows.clear()
	return it.in.Close()
}
