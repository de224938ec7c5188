package query

import (
	"slices"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/builtins"
	"github.com/walle-log/walle/query/overload"
	"github.com/walle-log/walle/query/pgdata"
	"github.com/walle-log/walle/query/pgerror"
)

// orderedSets are the aggregates that need WITHIN GROUP. Some are window functions too.
var orderedSets = map[string]bool{
	"mode": true, "percentile_cont": true, "percentile_disc": true,
	"rank": true, "dense_rank": true, "percent_rank": true, "cume_dist": true,
}

// orderedSet analyzes f(direct) WITHIN GROUP (ORDER BY …).
func (a *analyzer) orderedSet(name string, c *pg_query.FuncCall, s *scope) (expr, error) {
	if err := s.allowsAggregates(c.Location); err != nil {
		return nil, err
	}
	if c.Over != nil {
		return nil, pgerror.Newf(pgerrcode.FeatureNotSupported, "OVER is not supported for ordered-set aggregate %s", name).At(c.Location)
	}
	direct, _, err := a.callArguments(c, s)
	if err != nil {
		return nil, err
	}
	// Literals in ORDER BY keep their unknown type, because the aggregate's signature decides it.
	call, inner := &aggCall{}, s.aggregateArguments()
	call.args, err = tryMapped(c.AggOrder, func(n *pg_query.Node) (expr, error) { return a.expr(n.GetSortBy().Node, inner) })
	if err != nil {
		return nil, err
	}
	f, err := overload.FindFunction(name, typesOf(slices.Concat(direct, call.args)), nil, false, c.Location)
	if err != nil {
		return nil, err
	}
	if f.Kind != 'a' {
		return nil, pgerror.Newf(pgerrcode.WrongObjectType, "WITHIN GROUP specified, but %s is not an aggregate function", name).At(c.Location)
	}
	if !orderedSets[name] {
		return nil, pgerror.Newf(pgerrcode.WrongObjectType, "%s is not an ordered-set aggregate, so it cannot have WITHIN GROUP", name).At(c.Location)
	}
	if err := a.orderedArguments(f, call, direct, c); err != nil {
		return nil, err
	}
	if c.AggFilter != nil {
		inner.clause = clauseFilter
		if call.filter, err = a.condition(c.AggFilter, inner, "FILTER"); err != nil {
			return nil, err
		}
	}
	call.text = "WITHIN GROUP " + call.describe(f.Name) + " OF " + joinStrings(call.direct)
	s.level.aggs = append(s.level.aggs, call)
	return &computed{slot: &call.slot, t: f.ResultType, text: call.text, volatile: call.isVolatile()}, nil
}

// orderedArguments converts the direct and the ordered arguments to the aggregate's types, and builds the sort keys.
// In a hypothetical-set aggregate, each direct argument gets the same type as its ordered argument.
func (a *analyzer) orderedArguments(f *overload.Function, call *aggCall, direct []expr, c *pg_query.FuncCall) error {
	hypothetical := pgdata.Load().ProcByOID(f.OID).Variadic != 0
	var err error
	if hypothetical {
		err = a.hypotheticalArguments(f, call, direct, c.Location)
	} else if len(call.args) != 1 { // only a percentile takes two arguments
		err = pgerror.Newf(pgerrcode.UndefinedFunction, "function %s does not exist",
			overload.Signature(f.Name, typesOf(call.args))).At(c.Location).
			WithHint("There is an ordered-set aggregate %s, but it requires 1 direct argument, not 0.", f.Name)
	} else {
		var all []expr
		if all, err = a.arguments(f, slices.Concat(direct, call.args), c.Location); err == nil {
			call.direct, call.args = all[:len(direct)], all[len(direct):]
		}
	}
	if err != nil {
		return err
	}
	for i, e := range call.args {
		key, err := newSortKey(e, c.AggOrder[i].GetSortBy())
		if err != nil {
			return err
		}
		call.order = append(call.order, key)
	}
	build, strict, ok := builtins.Load().Aggregate(f.Proc, typesOf(call.args), f.ResultType)
	if !ok {
		return pgerror.Unsupported("ordered-set aggregate %s", overload.Signature(f.Name, f.ArgTypes)).At(c.Location)
	}
	call.strict, call.make = strict, build
	if by := call.order; hypothetical {
		call.make = func() builtins.Aggregator {
			h := build().(*builtins.HypotheticalRow)
			h.Compare = func(a, b []Value) int { return compareKeys(by, a, b) }
			return h
		}
	}
	return nil
}

func (a *analyzer) hypotheticalArguments(f *overload.Function, call *aggCall, direct []expr, at int32) error {
	if len(direct) != len(call.args) {
		return pgerror.Newf(pgerrcode.UndefinedFunction, "function %s does not exist", overload.Signature(f.Name, typesOf(slices.Concat(direct, call.args)))).
			WithHint("To use the hypothetical-set aggregate %s, the number of hypothetical direct arguments (here %d) must match the number of ordering columns (here %d).", f.Name, len(direct), len(call.args)).At(at)
	}
	for i := range direct {
		pair, _, err := a.unify([]expr{call.args[i], direct[i]}, "WITHIN GROUP", at)
		if err != nil {
			return err
		}
		call.args[i] = pair[0]
		call.direct = append(call.direct, pair[1])
	}
	return nil
}
