package syntax

import (
	"cmp"
	"slices"

	pg_query "github.com/pganalyze/pg_query_go/v5"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// IsDistinct reports whether a SELECT has DISTINCT without ON.
func IsDistinct(stmt *pg_query.SelectStmt) bool {
	return len(stmt.DistinctClause) > 0 && stmt.DistinctClause[0].GetNode() == nil
}

// ComparesSides reports whether a query is a set operation other than UNION ALL.
func ComparesSides(stmt *pg_query.SelectStmt) bool {
	return stmt.Larg != nil && (stmt.Op != pg_query.SetOperation_SETOP_UNION || !stmt.All)
}

// MayCompareRow reports whether a query may compare, sort or group by a whole-row reference, or by a value that is
// computed from that reference. The parameter at is the position of the reference. If the result is false, the row
// only goes into the query's result. Computed columns are tracked by name alone, without regard to scopes.
func MayCompareRow(stmt *pg_query.SelectStmt, alias string, at int32) bool {
	search := rowSearch{alias: alias, at: at}
	for known := -1; stmt != nil && known < len(search.computed); {
		known = len(search.computed)
		search.visit(stmt.ProtoReflect(), false)
	}
	return search.found
}

type rowSearch struct {
	alias    string
	at       int32
	computed []string // the columns that are computed from the row
	uses     int      // how many references to the row and to those columns were visited
	found    bool     // one of those references is compared
}

func (r *rowSearch) hasRow(e *pg_query.Node) bool {
	return hasPart(e.ProtoReflect(), func(part any) bool {
		ref, ok := part.(*pg_query.ColumnRef)
		return ok && cmp.Or(lastName(ref), Names(ref.Fields)[0]) == r.alias
	})
}

var comparisons = []string{"=", "<>", "<", "<=", ">", ">="}

func (r *rowSearch) visit(m protoreflect.Message, compared bool) {
	switch n := m.Interface().(type) {
	case *pg_query.SelectStmt:
		r.visitSelect(n, compared)
		return
	case *pg_query.ColumnRef:
		if n.Location == r.at || slices.Contains(r.computed, lastName(n)) {
			r.uses, r.found = r.uses+1, r.found || compared
		}
	case *pg_query.A_Indirection:
		if n.Arg.GetColumnRef() != nil && n.Indirection[0].GetString_() != nil { // a single field
			return
		}
	case *pg_query.JoinExpr:
		r.visit(n.Quals.ProtoReflect(), true)
		isComputed := func(name string) bool { return slices.Contains(r.computed, name) }
		r.found = r.found || (n.IsNatural && r.computed != nil) || slices.ContainsFunc(Names(n.UsingClause), isComputed)
		r.visit(n.Larg.ProtoReflect(), compared)
		r.visit(n.Rarg.ProtoReflect(), compared)
		return
	case *pg_query.FuncCall:
		compared = compared || n.AggDistinct
	case *pg_query.A_Expr:
		compared = compared || n.Kind != pg_query.A_Expr_Kind_AEXPR_OP || slices.Contains(comparisons, Names(n.Name)[0])
	case *pg_query.SubLink:
		compared = compared || n.Testexpr != nil
	case *pg_query.NullTest, *pg_query.SortBy, *pg_query.WindowDef, *pg_query.RangeFunction: // as in jsonb_each(to_jsonb(t))
		compared = true
	}
	eachMessage(m, func(part protoreflect.Message) { r.visit(part, compared) })
}

func (r *rowSearch) visitSelect(stmt *pg_query.SelectStmt, compared bool) {
	compared = compared || IsDistinct(stmt) || ComparesSides(stmt) || slices.ContainsFunc(stmt.GroupClause, r.hasRow)
	keys := slices.Concat(stmt.GroupClause, stmt.DistinctClause, stmt.SortClause)
	for i, item := range stmt.TargetList {
		isPosition := func(key *pg_query.Node) bool {
			return int(cmp.Or(key.GetSortBy().GetNode(), key).GetAConst().GetIval().GetIval()) == i+1
		}
		r.visitTarget(item.GetResTarget(), compared || slices.ContainsFunc(keys, isPosition))
	}
	for _, n := range append(keys, stmt.WhereClause, stmt.HavingClause) {
		r.visit(n.ProtoReflect(), true)
	}
	eachMessage(stmt.ProtoReflect(), func(part protoreflect.Message) { r.visit(part, compared) },
		"target_list", "group_clause", "distinct_clause", "sort_clause", "where_clause", "having_clause")
}

func (r *rowSearch) visitTarget(target *pg_query.ResTarget, compared bool) {
	if EndsInStar(target.Val.GetColumnRef().GetFields()) { // a list of columns, which may have the computed ones
		r.found = r.found || (compared && r.computed != nil)
		return
	}
	before := r.uses
	r.visit(target.Val.ProtoReflect(), compared)
	if name := cmp.Or(target.Name, ColumnName(target.Val)); r.uses > before && !slices.Contains(r.computed, name) {
		r.computed = append(r.computed, name)
	}
}
