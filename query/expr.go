package query

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/pgerror"
)

// expr is a typed expression. The analyzer builds a tree of them from the parser's tree: a + 1 becomes a call2 over a
// column and a constant. eval computes the value for the row in a frame.
//
// Evaluation has no side effects other than those of volatile functions. Only one goroutine at a time may evaluate an
// expression, because nodes keep scratch space.
//
// String is canonical: two expressions of one scope are the same exactly if their strings are equal. GROUP BY and
// EXPLAIN rely on that.
type expr interface {
	typ() OID
	eval(f *frame) (Value, error)
	String() string
	// inputs returns the direct operands. The method with returns a copy of the node that has other operands.
	inputs() []expr
	with(inputs []expr) expr
}

// frame is what an expression sees: the row of its own query and, through outer, those of
// the queries around it.
type frame struct {
	row   []Value
	outer *frame
	run   *run
	ahead *aheadRows // the iterator that row comes from, if it reads ahead; or nil
}

// leaf is embedded by expressions without operands.
type leaf struct{}

func (leaf) inputs() []expr { return nil }

// constant is a literal, or what was folded into one.
type constant struct {
	leaf
	value  Value
	t      OID
	typmod int32
}

func newConstant(v Value, t OID) *constant { return &constant{value: v, t: t, typmod: -1} }

func (c *constant) typ() OID                   { return c.t }
func (c *constant) eval(*frame) (Value, error) { return c.value, nil }
func (c *constant) with([]expr) expr           { return c }
func (c *constant) String() string {
	if c.value.IsNull() {
		return "NULL::" + datum.TypeName(c.t)
	}
	text := datum.NewCodec(datum.DefaultStyle(), nil).Text(c.t, c.value)
	return datum.QuoteLiteral(text) + "::" + datum.TypeName(c.t)
}

// column is a column of the current row.
type column struct {
	leaf
	index  int
	t      OID
	typmod int32
	name   string      // as in messages, e.g. "s.data"
	shape  []outColumn // the fields, if it is a record; nil if unknown
}

func (c *column) typ() OID                     { return c.t }
func (c *column) eval(f *frame) (Value, error) { return f.row[c.index], nil }
func (c *column) with([]expr) expr             { return c }
func (c *column) String() string               { return "$row" + strconv.Itoa(c.index) }

// outerColumn is a column of the row of an enclosing query. The field level says how many frames further out that
// query is. If the column is the result of an aggregate, its index is known only after the enclosing query's plan is
// built. The field slot then points to the index.
type outerColumn struct {
	leaf
	level  int
	index  int
	slot   *int
	t      OID
	typmod int32
	name   string
	shape  []outColumn // the fields, if it is a record; nil if unknown
}

func (c *outerColumn) typ() OID         { return c.t }
func (c *outerColumn) with([]expr) expr { return c }
func (c *outerColumn) String() string {
	if c.slot != nil {
		return fmt.Sprintf("$outer%d.%s", c.level, c.name)
	}
	return fmt.Sprintf("$outer%d.%d", c.level, c.index)
}

func (c *outerColumn) eval(f *frame) (Value, error) {
	for range c.level {
		f = f.outer
	}
	if c.slot != nil {
		return f.row[*c.slot], nil
	}
	return f.row[c.index], nil
}

// paramRef is $n. Its type may still be unknown while the statement is analyzed.
type paramRef struct {
	leaf
	params *params
	number int // from 1
	// open says that this use has no type of its own yet, and must not simply take the type of the other uses. With
	// strictTyping, a use is open if it was analyzed before the parameter had a type. With lenientTyping, every use of
	// a parameter without a declared type starts out open. See params.go.
	open bool
}

func isOpenParam(e expr) bool { p, ok := e.(*paramRef); return ok && p.open }

func (p *paramRef) typ() OID {
	if p.open && p.params.isStrict() {
		return datum.UnknownOID
	}
	return p.params.typeOf(p.number)
}

func (p *paramRef) with([]expr) expr { return p }
func (p *paramRef) String() string   { return "$" + strconv.Itoa(p.number) }

func (p *paramRef) eval(f *frame) (Value, error) {
	if p.number > len(f.run.args) {
		return Value{}, pgerror.Newf(pgerrcode.UndefinedParameter, "there is no parameter $%d", p.number)
	}
	return f.run.args[p.number-1], nil
}

// typmodOf returns the type modifier of an expression, or -1 if none is known.
func typmodOf(e expr) int32 {
	switch e := e.(type) {
	case *constant:
		return e.typmod
	case *column:
		return e.typmod
	case *outerColumn:
		return e.typmod
	case *modifier:
		return e.typmod
	case *relabel:
		return e.typmod
	case *scalarQuery:
		return e.typmod
	}
	return -1
}

// walk calls visit for e and its subexpressions, from the top down. If visit returns false, walk skips the operands of
// that subexpression, and continues with its siblings.
func walk(e expr, visit func(expr) bool) {
	if e == nil || !visit(e) {
		return
	}
	if c, ok := e.(*call2); ok { // the most common node; calling inputs would allocate a slice
		walk(c.left, visit)
		walk(c.right, visit)
		return
	}
	for _, in := range e.inputs() {
		walk(in, visit)
	}
}

// rewrite replaces subexpressions from the top down. If replace returns an expression, rewrite uses it and does not
// descend into it. If replace returns nil, rewrite continues with the operands.
func rewrite(e expr, replace func(expr) expr) expr {
	if e == nil {
		return nil
	}
	if r := replace(e); r != nil {
		return r
	}
	in := e.inputs()
	if len(in) == 0 {
		return e
	}
	out, changed := make([]expr, len(in)), false
	for i := range in {
		out[i] = rewrite(in[i], replace)
		changed = changed || out[i] != in[i]
	}
	if !changed {
		return e
	}
	return e.with(out)
}

// contains reports whether match is true for any part of e.
func contains(e expr, match func(expr) bool) bool {
	found := false
	walk(e, func(e expr) bool {
		found = found || match(e)
		return !found
	})
	return found
}

// rebase shifts the columns of the current row by delta.
func rebase(e expr, delta int) expr {
	if delta == 0 {
		return e
	}
	return rewrite(e, func(e expr) expr {
		if c, ok := e.(*column); ok {
			moved := *c
			moved.index += delta
			return &moved
		}
		return nil
	})
}

// columnRange returns the lowest and highest column of the current row that e reads; ok is
// false if it reads none.
func columnRange(e expr) (low, high int, ok bool) {
	walk(e, func(e expr) bool {
		if c, is := e.(*column); is {
			if !ok {
				low, high, ok = c.index, c.index, true
			}
			low, high = min(low, c.index), max(high, c.index)
		}
		return true
	})
	return low, high, ok
}

// evalAll evaluates a list into out.
func evalAll(list []expr, f *frame, out []Value) error {
	var tally memory.Tally
	for i, e := range list {
		v, err := e.eval(f)
		if err == nil && len(list) > 1 && mayBeLarge(v) {
			tally.Room = f.run.Room()
			err = tally.Add(v)
		}
		if err != nil {
			return err
		}
		out[i] = v
	}
	return nil
}

func joinStrings(list []expr) string { return strings.Join(mapped(list, expr.String), ", ") }
