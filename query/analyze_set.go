package query

import (
	"slices"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/builtins"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/overload"
	"github.com/walle-log/walle/query/pgerror"
)

// setCall is a call of a set-returning function. Several calls in one select list advance together: the n-th output
// row has the n-th row of each call.
type setCall struct {
	fn      builtins.SetFunc
	args    []expr
	info    builtins.Call
	strict  bool
	shape   []outColumn
	slot    int
	text    string
	unnamed bool // the function returns single values, and no OUT parameter names them
	record  bool // the function returns rows, even if shape has only one column
	scalar  expr // in place of fn and args: a function in FROM that returns one value
	// acts says that the call may have a side effect. For example, pg_logical_slot_get_changes consumes the rows that it
	// returns.
	acts bool
}

// setFunction analyzes a set-returning function in an expression. If GROUP BY, ORDER BY or a window repeats a call of
// the select list, both share one call.
func (a *analyzer) setFunction(f *overload.Function, args []expr, c *pg_query.FuncCall, s *scope) (expr, error) {
	switch {
	case s.level != nil && (s.clause == clauseSelect || s.clause == clauseGroup || s.clause == clauseOrder || s.clause == clauseWindow):
	default:
		return nil, pgerror.Newf(pgerrcode.FeatureNotSupported, "set-returning functions are not allowed in %s", s.clause).At(c.Location)
	}
	call, err := a.newSetCall(f, args, c.Location)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(call.args, readsSet(s.level.sets)) {
		return nil, pgerror.Unsupported("set-returning function inside another one's arguments").At(c.Location)
	}
	same := slices.IndexFunc(s.level.sets, func(have *setCall) bool { return have.text == call.text })
	if same >= 0 && s.clause != clauseSelect {
		call = s.level.sets[same]
	} else {
		s.level.sets = append(s.level.sets, call)
	}
	out := &computed{slot: &call.slot, t: f.ResultType, text: call.text, volatile: slices.ContainsFunc(call.args, isVolatile)}
	if !call.scalarResult() {
		out.t, out.shape = datum.RecordOID, call.shape
	}
	return out, nil
}

// withoutSets calls analyze, and fails if the expression has a set-returning function. It is for forms such as CASE,
// which may skip their operands.
func withoutSets(s *scope, form string, at int32, analyze func() (expr, error)) (expr, error) {
	if s.level == nil {
		return analyze()
	}
	before := len(s.level.sets)
	e, err := analyze()
	if err == nil && len(s.level.sets) > before {
		return nil, pgerror.Newf(pgerrcode.FeatureNotSupported, "set-returning functions are not allowed in %s", form).
			WithHint("You might be able to move the set-returning function into a LATERAL FROM item.").At(at)
	}
	return e, err
}

// newSetCall finds the implementation of a set-returning function, and the columns that the function returns.
func (a *analyzer) newSetCall(f *overload.Function, args []expr, at int32) (*setCall, error) {
	if shape := populatedShape(f, args); shape != nil {
		return a.recordCall(f, args, shape, at)
	}
	fn, ok := builtins.Load().Set(f.Proc)
	if !ok {
		return nil, pgerror.Unsupported("function %s", overload.Signature(f.Name, f.ArgTypes)).At(at)
	}
	args, err := a.arguments(f, args, at)
	if err != nil {
		return nil, err
	}
	call := &setCall{fn: fn, args: args, strict: f.Strict, text: f.Name + "(" + joinStrings(args) + ")"}
	call.info = call0(typesOf(args), f.ResultType)
	call.shape = outColumnsOf(f)
	call.unnamed = call.scalarResult() && call.shape[0].name == f.Name
	if f.Volatile == 'v' {
		a.volatile++
		call.acts, a.hasEffects, a.hasVolatileSet = true, true, true
	}
	return call, nil
}

func call0(types []OID, result OID) builtins.Call { return builtins.Call{Types: types, Result: result} }

// outColumnsOf returns a column for each OUT parameter of f. Without OUT parameters, it returns one column for the
// result.
func outColumnsOf(f *overload.Function) []outColumn {
	var list []outColumn
	for i, mode := range f.ArgModes {
		if mode == 'o' || mode == 't' {
			t := OID(f.AllArgs[i])
			if datum.IsPolymorphic(t) {
				t = f.ConcreteOut(t)
			}
			list = append(list, outColumn{name: f.ArgNames[i], t: t, typmod: -1})
		}
	}
	if list == nil {
		list = []outColumn{{name: f.Name, t: f.ResultType, typmod: -1}}
	}
	return list
}

// rows evaluates the arguments and calls the function. A strict function returns no rows if an argument is null.
func (c *setCall) rows(f *frame) (builtins.SetRows, error) {
	if c.scalar != nil {
		v, err := c.scalar.eval(f)
		return builtins.RowsOnce([]Value{v}), err
	}
	values := make([]Value, len(c.args))
	if err := evalAll(c.args, f, values); err != nil {
		return nil, err
	}
	if c.strict && slices.ContainsFunc(values, Value.IsNull) {
		return builtins.NoRows, nil
	}
	info := c.info
	info.Statement = &f.run.Statement
	if slices.ContainsFunc(info.Types, hasNames) || !slices.ContainsFunc(values, large) {
		return c.fn(&info, values)
	}
	var rows builtins.SetRows
	_, err := f.run.detach(copySize(values...), func() (_ Value, err error) {
		rows, err = c.fn(&info, values)
		return Value{}, err
	})
	if err != nil {
		return nil, err
	}
	return rows, nil
}
