package query

import (
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/builtins"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/overload"
	"github.com/walle-log/walle/query/pgerror"
)

// spread calls a function of VARIADIC "any" with the elements of an array as its last
// arguments: f(VARIADIC array[…]).
type spread struct {
	call  callN // its arguments are the fixed ones, followed by the array
	elem  OID
	fixed int
}

// spreadCall makes f(args…, VARIADIC array).
func (a *analyzer) spreadCall(f *overload.Function, args []expr, at int32) (expr, error) {
	fn, ok := builtins.Load().ByProc(f.Proc)
	many, isN := fn.(builtins.FnN)
	array := len(args) - 1
	if !ok || !isN {
		return nil, pgerror.Unsupported("VARIADIC for function %s", overload.Signature(f.Name, f.ArgTypes)).At(at)
	}
	elem := datum.ElemType(args[array].typ())
	if elem == 0 {
		return nil, pgerror.Newf(pgerrcode.DatatypeMismatch, "VARIADIC argument must be an array").At(at)
	}
	fixed, err := a.arguments(f, args[:array], at)
	if err != nil {
		return nil, err
	}
	s := &spread{elem: elem, fixed: array}
	s.call = callN{callExpr: callExpr{name: f.Name, volatile: f.Volatile == 'v', info: builtins.Call{Result: f.ResultType, Types: typesOf(fixed)}},
		fn: many, args: append(fixed, args[array])}
	return s, nil
}

func (s *spread) typ() OID       { return s.call.typ() }
func (s *spread) inputs() []expr { return s.call.args }
func (s *spread) String() string { return s.call.name + "(VARIADIC " + joinStrings(s.call.args) + ")" }

func (s *spread) with(in []expr) expr {
	out := *s
	out.call.args = in
	return &out
}

func (s *spread) eval(f *frame) (Value, error) {
	values := make([]Value, len(s.call.args))
	if err := evalAll(s.call.args, f, values); err != nil {
		return Value{}, err
	}
	array := values[s.fixed]
	if array.IsNull() && s.call.name != "format" { // format() treats a null array as no arguments
		return Value{}, nil
	}
	info := s.call.info
	info.Statement = &f.run.Statement
	info.Types = slices.Clone(info.Types)
	values = values[:s.fixed]
	if !array.IsNull() {
		for _, e := range array.Array().Elems {
			values, info.Types = append(values, e), append(info.Types, s.elem)
		}
	}
	if array.IsNull() || !large(array) || slices.ContainsFunc(info.Types, hasNames) {
		return s.call.fn(&info, values)
	}
	return f.run.detach(copySize(array), func() (Value, error) { return s.call.fn(&info, values) })
}
