package query

import (
	"strings"

	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/builtins"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/overload"
	"github.com/walle-log/walle/query/pgerror"
)

// inOrder moves named arguments to their positions. An omitted argument takes its default.
func (a *analyzer) inOrder(f *overload.Function, args []expr, names []string, at int32) ([]expr, error) {
	if names == nil {
		return args, nil
	}
	out := make([]expr, len(f.Args))
	for i, name := range names {
		out[overload.ArgPosition(f.Proc, i, name)] = args[i]
	}
	f.ArgTypes = datum.OIDs(f.Args)
	required := len(f.ArgTypes) - len(f.Defaults)
	for i := range out {
		if out[i] != nil {
			continue
		}
		if i < required {
			return nil, overload.ErrNoFunction(f.Name, typesOf(args), at)
		}
		value, err := a.defaultArgument(f.Defaults[i-required])
		if err != nil {
			return nil, err
		}
		out[i] = value
	}
	return out, nil
}

// defaultArgument parses and analyzes the default of an argument, which pg_proc stores as SQL text.
func (a *analyzer) defaultArgument(sql string) (expr, error) {
	tree, err := pg_query.Parse("SELECT " + sql)
	if err != nil {
		return nil, err
	}
	return a.expr(tree.Stmts[0].Stmt.GetSelectStmt().TargetList[0].GetResTarget().Val, &scope{})
}

func (a *analyzer) applyFunction(f *overload.Function, args []expr, at int32) (expr, error) {
	if shape := populatedShape(f, args); shape != nil {
		return a.populateRow(f, args, shape, at)
	}
	fn, ok := builtins.Load().ByProc(f.Proc)
	if !ok {
		return nil, errUnimplemented(f).At(at)
	}
	args, err := a.arguments(f, args, at)
	if err != nil {
		return nil, err
	}
	if f.Volatile == 'v' {
		a.volatile++
		a.hasEffects = a.hasEffects || !onlyComputes(f.Name)
		a.counterCalls.note(f.Name)
	}
	e, err := newCall(f.Name, fn, f.Strict, f.Volatile == 'v', args, f.ResultType)
	if err != nil {
		return nil, err
	}
	noteProc(e, f.Proc)
	return foldNull(e), nil
}

// errUnimplemented returns the error for a function of PostgreSQL that WALLE lacks. It adds a hint for the functions
// that existing programs are known to call.
func errUnimplemented(f *overload.Function) *pgerror.Error {
	err := pgerror.Unsupported("function %s", overload.Signature(f.Name, f.ArgTypes))
	switch {
	case f.Name == "pg_export_snapshot":
		return err.WithHint("Sessions cannot share a snapshot. Run pg_dump without --jobs.")
	case strings.Contains(f.Name, "_advisory_"):
		return err.WithHint("Use CLAIM STREAM as a lock. Or turn the program's lock off, and run it under walle lead.")
	}
	return err
}

// arguments converts the arguments to the declared types and collects the VARIADIC ones.
func (a *analyzer) arguments(f *overload.Function, args []expr, at int32) ([]expr, error) {
	out := make([]expr, len(args))
	for i, e := range args {
		var err error
		if out[i], err = a.operand(e, f.ArgTypes[i], at); err != nil {
			return nil, err
		}
	}
	if f.Collected < 0 {
		return out, nil
	}
	fixed := len(out) - f.Collected
	elem := f.ArgTypes[fixed]
	return append(out[:fixed:fixed], &arrayExpr{args: out[fixed:], elem: elem, t: datum.ArrayType(elem)}), nil
}

func typesOf(list []expr) []OID { return mapped(list, expr.typ) }
