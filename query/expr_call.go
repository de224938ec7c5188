package query

import (
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/builtins"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/overload"
	"github.com/walle-log/walle/query/pgdata"
	"github.com/walle-log/walle/query/pgerror"
)

// callExpr holds what the call nodes have in common.
type callExpr struct {
	name   string // of the function or operator, for String
	strict bool
	// The field volatile marks a call that is neither folded nor pushed into a scan.
	volatile bool
	// The field immutable marks a call that depends only on its arguments, so an index may contain it.
	immutable bool
	// usesSession marks a call that reads the session or its catalog. expensive marks a call that may take long even
	// for small arguments.
	usesSession, expensive bool
	info                   builtins.Call
	scratch                []Value // for the arguments of a callN
}

func (c *callExpr) typ() OID { return c.info.Result }

// newCall makes the node that fits the shape of fn.
func newCall(name string, fn any, strict, volatile bool, args []expr, result OID) (expr, error) {
	head := callExpr{name: name, strict: strict, volatile: volatile, info: call0(typesOf(args), result)}
	head.usesSession = builtins.Load().UsesSession[name] || slices.ContainsFunc(head.info.Types, hasNames)
	head.expensive = expensive[name] && (result == datum.NumericOID || result == datum.TextOID)
	switch fn := fn.(type) {
	case builtins.Fn0:
		if len(args) == 0 {
			return &callN{callExpr: head, fn: func(c *builtins.Call, _ []Value) (Value, error) { return fn(c) }}, nil
		}
	case builtins.Fn1:
		if len(args) == 1 {
			return &call1{callExpr: head, fn: fn, arg: args[0]}, nil
		}
	case builtins.Fn2:
		if len(args) == 2 {
			return &call2{callExpr: head, fn: fn, left: args[0], right: args[1]}, nil
		}
	case builtins.Fn3:
		if len(args) == 3 {
			three := func(c *builtins.Call, v []Value) (Value, error) { return fn(c, v[0], v[1], v[2]) }
			head.scratch = make([]Value, 3)
			return &callN{callExpr: head, fn: three, args: args}, nil
		}
	case builtins.FnN:
		head.scratch = make([]Value, len(args))
		return &callN{callExpr: head, fn: fn, args: args}, nil
	}
	return nil, pgerror.Newf(pgerrcode.InternalError, "builtin %s does not take %d arguments", name, len(args))
}

// noteProc records in a call whether its function in pg_proc is immutable. It does nothing if e is not a call.
func noteProc(e expr, p *pgdata.Proc) {
	if c := callOf(e); c != nil && p != nil {
		c.immutable = p.Volatile == 'i'
	}
}

// foldNull replaces a call of a strict function with null if an argument is the constant null.
func foldNull(e expr) expr {
	if c := callOf(e); c != nil && c.strict && slices.ContainsFunc(e.inputs(), isNull) {
		return newConstant(Value{}, e.typ())
	}
	return e
}

// isNullFixed reports whether e is null for every row. PostgreSQL detects that while planning, and then does not
// evaluate the other arguments of a strict function.
func isNullFixed(e expr, f *frame) bool {
	v, ok := fixedValue(e, f)
	return ok && v.IsNull()
}

// isFixedInRun says whether e has one value in a run, whatever row it is evaluated for.
func isFixedInRun(e expr) bool {
	return isFixed(e) && !hasSubquery(e) && !contains(e, func(e expr) bool { return isOuterColumn(e) || isComputed(e) })
}

// fixedValue evaluates e if it has one value for the whole run. ok is false otherwise, or if it fails.
func fixedValue(e expr, f *frame) (v Value, ok bool) {
	if !isFixedInRun(e) {
		return Value{}, false
	}
	v, err := e.eval(f)
	return v, err == nil
}

func isNull(e expr) bool {
	c, ok := e.(*constant)
	return ok && c.value.IsNull()
}

type call1 struct {
	callExpr
	fn  builtins.Fn1
	arg expr
}

func (c *call1) eval(f *frame) (Value, error) {
	v, err := c.arg.eval(f)
	if err != nil || c.strict && v.IsNull() {
		return Value{}, err
	}
	if c.slowWith(v) {
		return c.large(f.run, v)
	}
	return c.fn(c.in(f.run), v)
}

func (c *call1) large(r *run, arg Value) (Value, error) {
	return c.detach(r, copySize(arg), func(info *builtins.Call) (Value, error) { return c.fn(info, arg) })
}

func (c *call1) String() string { return c.name + "(" + c.arg.String() + ")" }
func (c *call1) inputs() []expr { return []expr{c.arg} }
func (c *call1) with(in []expr) expr {
	out := *c
	out.arg = in[0]
	return &out
}

type call2 struct {
	callExpr
	fn          builtins.Fn2
	left, right expr
	op          *overload.Operator // set if the call is an operator
	ints        intOp              // the inlined operation, if the operands are integers
	numerics    intOp              // the inlined comparison, if the operands are numerics
	implied     bool               // see markImplied
}

// markImplied marks the comparisons that a form such as CASE x WHEN 1 generates. They print like x = 1, but must not
// match that expression, which the statement does not contain.
func markImplied(comparisons ...expr) {
	for _, e := range comparisons {
		if c, ok := e.(*call2); ok {
			c.implied = true
		}
	}
}

// eval reads columns and constants directly instead of calling their eval, because a filter runs for every row.
func (c *call2) eval(f *frame) (l Value, err error) {
	if col, ok := c.left.(*column); ok {
		l = f.row[col.index]
	} else if l, err = c.left.eval(f); err != nil {
		if c.strict && isNullFixed(c.right, f) {
			err = nil
		}
		return Value{}, err
	}
	if c.strict && l.IsNull() {
		return Value{}, nil
	}
	var r Value
	if fixed, ok := c.right.(*constant); ok {
		r = fixed.value
	} else if r, err = c.right.eval(f); err != nil {
		return Value{}, err
	}
	if c.strict && r.IsNull() {
		return Value{}, nil
	}
	if c.ints != noIntOp {
		if v, ok := c.ints.apply(l.Int(), r.Int()); ok {
			return v, nil
		}
	}
	if c.numerics != noIntOp {
		if order, ok := datum.CompareSmall(l.Numeric(), r.Numeric()); ok {
			v, _ := c.numerics.apply(int64(order), 0)
			return v, nil
		}
	}
	if c.slowWith(l) || c.slowWith(r) {
		return c.large(f.run, l, r)
	}
	return c.fn(c.in(f.run), l, r)
}

func (c *call2) large(r *run, left, right Value) (Value, error) {
	return c.detach(r, copySize(left, right), func(info *builtins.Call) (Value, error) { return c.fn(info, left, right) })
}

func (c *call2) String() string {
	if c.op != nil {
		return "(" + c.left.String() + " " + c.name + " " + c.right.String() + ")"
	}
	return c.name + "(" + c.left.String() + ", " + c.right.String() + ")"
}

func (c *call2) inputs() []expr { return []expr{c.left, c.right} }
func (c *call2) with(in []expr) expr {
	out := *c
	out.left, out.right = in[0], in[1]
	return &out
}

type callN struct {
	callExpr
	fn   builtins.FnN
	args []expr
}

func (c *callN) eval(f *frame) (Value, error) {
	info := c.in(f.run)
	for i, a := range c.args {
		v, err := a.eval(f)
		if err != nil && c.strict && slices.ContainsFunc(c.args[i+1:], func(e expr) bool { return isNullFixed(e, f) }) {
			return Value{}, nil
		}
		if err != nil || c.strict && v.IsNull() {
			return Value{}, err
		}
		c.scratch[i] = v
	}
	if slices.ContainsFunc(c.scratch, c.slowWith) {
		args := slices.Clone(c.scratch)
		clear(c.scratch) // an idle cursor would otherwise keep the arguments in memory
		return c.detach(f.run, copySize(args...), func(info *builtins.Call) (Value, error) { return c.fn(info, args) })
	}
	return c.fn(info, c.scratch)
}

func (c *callN) String() string { return c.name + "(" + joinStrings(c.args) + ")" }
func (c *callN) inputs() []expr { return c.args }
func (c *callN) with(in []expr) expr {
	out := *c
	out.args, out.scratch = in, make([]Value, len(in))
	return &out
}

// isVolatile reports whether evaluating e twice may give different results. An uncorrelated subquery does not count,
// since it runs only once. e may be nil.
func isVolatile(e expr) bool {
	return contains(e, func(e expr) bool {
		if c := callOf(e); c != nil {
			return c.volatile
		}
		q := queryOf(e)
		return q != nil && q.volatile && q.correlated
	})
}

// IsVolatile reports whether the expressions may have other values each time that a statement evaluates them.
func (e *Exprs) IsVolatile() bool { return slices.ContainsFunc(e.exprs, isVolatile) }

// HasEffects reports whether evaluating the expressions may do more than compute values, as set_config does.
func (e *Exprs) HasEffects() bool {
	acts := func(c *callExpr) bool { return c.volatile && !onlyComputes(c.name) }
	return slices.ContainsFunc(e.exprs, func(value expr) bool { return hasSubquery(value) || containsCall(value, acts) })
}

// onlyComputes reports whether a volatile function has no effect other than its result.
func onlyComputes(function string) bool {
	return function == "gen_random_uuid" || function == "random" || function == "clock_timestamp"
}

func containsCall(e expr, matches func(*callExpr) bool) bool {
	return contains(e, func(e expr) bool {
		c := callOf(e)
		return c != nil && matches(c)
	})
}

// callOf returns nil if e is not a call.
func callOf(e expr) *callExpr {
	switch e := e.(type) {
	case *call1:
		return &e.callExpr
	case *call2:
		return &e.callExpr
	case *callN:
		return &e.callExpr
	}
	return nil
}
