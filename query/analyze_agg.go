package query

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/builtins"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/overload"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/syntax"
)

// aggCall is one aggregate to be computed over the rows of a group.
type aggCall struct {
	make     func() builtins.Aggregator
	args     []expr
	direct   []expr // the direct arguments of an ordered-set aggregate
	distinct bool
	order    []sortKey // the aggregate's own ORDER BY
	filter   expr
	strict   bool
	slot     int
	text     string
}

// aggregateArguments returns the scope in which an aggregate's arguments are analyzed.
func (s *scope) aggregateArguments() *scope {
	inner := s.within(clauseAggArgs)
	if s.level != nil {
		inner.level = &levelState{}
	}
	return inner
}

// allowsAggregates returns an error if the current clause must not contain aggregates.
func (s *scope) allowsAggregates(at int32) error {
	switch s.clause {
	case clauseSelect, clauseHaving, clauseOrder, clauseWindow:
		return nil
	case clauseAggArgs:
		return pgerror.Newf(pgerrcode.GroupingError, "aggregate function calls cannot be nested").At(at)
	}
	return pgerror.Newf(pgerrcode.GroupingError, "aggregate functions are not allowed in %s", s.clauseName()).At(at)
}

// aggregate analyzes a call of an aggregate.
func (a *analyzer) aggregate(f *overload.Function, args []expr, c *pg_query.FuncCall, s *scope) (expr, error) {
	if err := s.allowsAggregates(c.Location); err != nil {
		return nil, err
	}
	call, err := a.aggregateCall(f, args, c, s)
	if err != nil {
		return nil, err
	}
	volatile := call.isVolatile()
	for _, have := range s.level.aggs {
		if have.text == call.text && (!volatile || s.clause == clauseOrder || s.clause == clauseWindow) {
			return &computed{slot: &have.slot, t: f.ResultType, text: have.text}, nil
		}
	}
	s.level.aggs = append(s.level.aggs, call)
	return &computed{slot: &call.slot, t: f.ResultType, text: call.text, volatile: volatile}, nil
}

func (c *aggCall) isVolatile() bool {
	return isVolatile(c.filter) || slices.ContainsFunc(placesOf(c.args, c.order), func(e *expr) bool { return isVolatile(*e) })
}

// aggregateLevel returns the query to which an aggregate call belongs, as the number of levels outwards from s. The call
// belongs to the nearest query whose columns it reads, or to its own query if it reads none. Errors are ignored here,
// since the later analysis of the call reports them.
func (a *analyzer) aggregateLevel(c *pg_query.FuncCall, s *scope) int {
	if s.outer == nil {
		return 0
	}
	defer s.keepOuterUses()()
	nearest := math.MaxInt
	inner := s.aggregateArguments()
	inner.nearest = &nearest
	for _, n := range aggregateParts(c) {
		if _, err := a.expr(n, inner); err != nil {
			return 0
		}
	}
	if nearest == math.MaxInt {
		return 0
	}
	return nearest
}

// aggregateParts returns the expressions of an aggregate call that are evaluated for each row of a group.
func aggregateParts(c *pg_query.FuncCall) []*pg_query.Node {
	parts := mapped(c.Args, func(n *pg_query.Node) *pg_query.Node { return cmp.Or(n.GetNamedArgExpr().GetArg(), n) })
	for _, n := range c.AggOrder {
		parts = append(parts, n.GetSortBy().Node)
	}
	if c.AggFilter != nil {
		parts = append(parts, c.AggFilter)
	}
	return parts
}

// outerAggregate analyzes a call of an aggregate that belongs to a query further out.
func (a *analyzer) outerAggregate(c *pg_query.FuncCall, s *scope, level int) (expr, error) {
	at := s
	for range level {
		at.useOuter()
		at = at.outer
	}
	at.referenced = true
	e, err := a.funcCall(c, at)
	if err != nil {
		return nil, err
	}
	agg, ok := e.(*computed)
	if !ok {
		return nil, pgerror.Newf(pgerrcode.InternalError, "aggregate %s is not computed", e)
	}
	at.noteInnerRead(agg)
	return &outerColumn{level: level, slot: agg.slot, t: agg.t, typmod: -1, name: agg.text}, nil
}

// aggregateCall builds the call of an aggregate. It is also used for an aggregate that is called as a window function.
func (a *analyzer) aggregateCall(f *overload.Function, args []expr, c *pg_query.FuncCall, s *scope) (*aggCall, error) {
	if len(args) == 0 && !c.AggStar && f.Name == "count" {
		return nil, pgerror.Newf(pgerrcode.WrongObjectType, "count(*) must be used to call a parameterless aggregate function").At(c.Location)
	}
	if orderedSets[f.Name] {
		return nil, pgerror.Newf(pgerrcode.WrongObjectType, "WITHIN GROUP is required for ordered-set aggregate %s", f.Name).At(c.Location)
	}
	written := args
	args, err := a.arguments(f, args, c.Location)
	if err != nil {
		return nil, err
	}
	build, strict, ok := builtins.Load().Aggregate(f.Proc, typesOf(args), f.ResultType)
	if !ok {
		return nil, pgerror.Unsupported("aggregate %s", overload.Signature(f.Name, f.ArgTypes)).At(c.Location)
	}
	call := &aggCall{make: build, args: args, distinct: c.AggDistinct, strict: strict}
	inner := s.aggregateArguments()
	if c.Over != nil {
		// The arguments of a window aggregate are evaluated after grouping, so they keep the state of the query's level.
		inner = s.within(clauseAggArgs)
	}
	if call.order, err = a.aggregateOrder(c, inner, written); err != nil {
		return nil, err
	}
	if c.AggFilter != nil {
		inner.clause = clauseFilter
		if call.filter, err = a.condition(c.AggFilter, inner, "FILTER"); err != nil {
			return nil, err
		}
	}
	if call.distinct {
		for _, e := range args {
			if !datum.Comparable(e.typ()) {
				return nil, noEquality(e.typ(), c.Location)
			}
		}
	}
	if call.distinct && call.order == nil && showsOrder(f.Name, f.ArgTypes) {
		call.order = alsoBy(nil, args) // PostgreSQL finds duplicates by sorting, so its input is sorted too
	}
	call.text = call.describe(f.Name)
	return call, nil
}

// showsOrder reports whether the result of an aggregate depends on the order of its input. That includes aggregates of
// floats, which are rounded, and may overflow, at each step.
func showsOrder(name string, args []OID) bool {
	return name == "string_agg" || name == "array_agg" || strings.Contains(name, "json") ||
		slices.Contains(args, datum.Float4OID) || slices.Contains(args, datum.Float8OID)
}

func (a *analyzer) aggregateOrder(c *pg_query.FuncCall, s *scope, args []expr) ([]sortKey, error) {
	return sortKeysOf(c.AggOrder, func(n *pg_query.Node) (expr, error) {
		e, err := a.typedExpr(n, s)
		if err == nil && c.AggDistinct && !containsExpr(args, e) {
			return nil, pgerror.Newf(pgerrcode.InvalidColumnReference, "in an aggregate with DISTINCT, ORDER BY expressions must appear in argument list").
				At(syntax.Location(n))
		}
		return e, err
	})
}

func containsExpr(list []expr, e expr) bool {
	return slices.ContainsFunc(list, func(x expr) bool { return x.String() == e.String() })
}

func (c *aggCall) describe(name string) string {
	var b strings.Builder
	b.WriteString(name + "(")
	if c.distinct {
		b.WriteString("DISTINCT ")
	}
	if len(c.args) == 0 {
		b.WriteString("*")
	}
	b.WriteString(joinStrings(c.args))
	for _, k := range c.order {
		b.WriteString(" ORDER BY " + k.String())
	}
	b.WriteString(")")
	if c.filter != nil {
		b.WriteString(" FILTER " + c.filter.String())
	}
	return b.String()
}

func noEquality(t OID, at int32) *pgerror.Error {
	return pgerror.Newf(pgerrcode.UndefinedFunction, "could not identify an equality operator for type %s", datum.TypeName(t)).At(at)
}
