package query

import (
	"slices"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// groupingExpr is a placeholder for GROUPING(key, …). When the query's grouping is planned, a column that the grouping
// computes replaces it.
type groupingExpr struct {
	leaf
	args []expr
	at   int32
}

func (g *groupingExpr) typ() OID         { return datum.Int4OID }
func (g *groupingExpr) String() string   { return "GROUPING(" + joinStrings(g.args) + ")" }
func (g *groupingExpr) with([]expr) expr { return g }
func (g *groupingExpr) eval(*frame) (Value, error) {
	return Value{}, pgerror.Newf(pgerrcode.InternalError, "%s was not planned", g)
}

// grouping analyzes GROUPING.
func (a *analyzer) grouping(f *pg_query.GroupingFunc, s *scope) (expr, error) {
	if len(f.Args) > 31 {
		return nil, pgerror.Newf(pgerrcode.TooManyArguments, "GROUPING must have fewer than 32 arguments").At(f.Location)
	}
	if err := s.allowsAggregates(f.Location); err != nil {
		if s.clause != clauseAggArgs {
			err = pgerror.Newf(pgerrcode.GroupingError, "grouping operations are not allowed in %s", s.clauseName()).At(f.Location)
		}
		return nil, err
	}
	defer s.keepOuterUses()()
	args, err := a.exprs(f.Args, s)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(args, readsOuter) {
		return nil, pgerror.Unsupported("GROUPING of an outer query").At(f.Location)
	}
	s.level.grouping = true
	return &groupingExpr{args: args, at: f.Location}, nil
}

// groupingOf returns the column that holds the value of a GROUPING call.
func (b *selectBuilder) groupingOf(g *groupingExpr) (expr, error) {
	var keys []int
	for _, arg := range g.args {
		i := b.keyIndex(arg)
		if i < 0 {
			return g, pgerror.Newf(pgerrcode.GroupingError, "arguments to GROUPING must be grouping expressions of the associated query level").At(g.at)
		}
		keys = append(keys, i)
	}
	slot := b.groupingSlot + len(b.groupings)
	b.groupings = append(b.groupings, keys)
	return &computed{slot: &slot, t: datum.Int4OID, text: g.String()}, nil
}

// groupingValue computes GROUPING. The result has one bit for each key, with the first key in the highest bit. A bit
// is 1 if its key is not in the grouping set.
func groupingValue(keys, set []int) Value {
	bits := int64(0)
	for _, k := range keys {
		bits <<= 1
		if !slices.Contains(set, k) {
			bits |= 1
		}
	}
	return datum.Int(bits)
}
