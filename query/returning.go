package query

import (
	"cmp"
	"context"
	"slices"

	"github.com/walle-log/walle/query/builtins"
	"github.com/walle-log/walle/query/pgerror"
)

// A RETURNING list may have to wait for the values that its append assigns, such as entry_id. By the time that the list
// is evaluated, later statements may have run, so it may use only the row and the parameters. Targets that need
// anything else are "early": they are evaluated at the INSERT, and so cannot show values that the append assigns.

// isEarly reports whether a target needs a subquery or the session's state. The time zone and now() do not count, since
// Deferred keeps them.
func isEarly(target expr) bool {
	needsSession := func(c *callExpr) bool { return c.volatile || (builtins.Load().UsesSession[c.name] && !c.isNow()) }
	return hasSubquery(target) || containsCall(target, needsSession)
}

// HasEarly reports whether RETURNING has a target that must be evaluated at the INSERT.
func (e *Exprs) HasEarly() bool { return slices.ContainsFunc(e.exprs, isEarly) }

// EarlyReads reports whether an early target reads one of the given columns.
func (e *Exprs) EarlyReads(columns ...int) bool {
	isOne := func(e expr) bool { c, ok := e.(*column); return ok && slices.Contains(columns, c.index) }
	return slices.ContainsFunc(e.exprs, func(target expr) bool { return isEarly(target) && reads(target, isOne) })
}

// EvalEarly is like Eval, but leaves all other targets null.
func (e *Exprs) EvalEarly(ctx context.Context, args, row []Value) ([]Value, error) {
	return e.eval(ctx, args, row, func(list []expr, f *frame, out []Value) error { return evalSome(list, true, f, out) })
}

func evalSome(list []expr, early bool, f *frame, out []Value) error {
	some := slices.Clone(list)
	for i, target := range list {
		if isEarly(target) != early {
			some[i] = newConstant(out[i], target.typ())
		}
	}
	return evalAll(some, f, out)
}

// Deferred evaluates the targets that are not early, for an appended row. Its parameter early is the result of
// EvalEarly or Eval, and is nil if HasEarly is false.
type Deferred func(ctx context.Context, row, early []Value) ([]Value, error)

// Defer is called at the INSERT. The result captures the INSERT's parameters, its time and its settings for formats.
func (e *Exprs) Defer(args []Value) Deferred {
	codec, now := NewCodec(e.env), e.env.Session.TransactionTime()
	return func(ctx context.Context, row, early []Value) (out []Value, err error) {
		defer pgerror.Recover(&err)
		r := e.spare.begin(ctx, &e.env, args)
		defer func() { err = cmp.Or(err, r.close()) }()
		r.Codec, r.Now, out = codec, now, make([]Value, len(e.exprs))
		f := &frame{row: row, run: r}
		if early == nil {
			return out, evalAll(e.exprs, f, out)
		}
		copy(out, early)
		return out, evalSome(e.exprs, false, f, out)
	}
}
