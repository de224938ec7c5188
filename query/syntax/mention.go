package syntax

import (
	"cmp"
	"slices"

	pg_query "github.com/pganalyze/pg_query_go/v5"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Mentions reports whether the expressions refer to a column with the given name, in any table.
func Mentions(name string, exprs ...*pg_query.Node) bool {
	isReference := func(part any) bool {
		ref, ok := part.(*pg_query.ColumnRef)
		return ok && lastName(ref) == name
	}
	return slices.ContainsFunc(exprs, func(e *pg_query.Node) bool { return hasPart(e.ProtoReflect(), isReference) })
}

// lastName returns "" for *, and for nil.
func lastName(ref *pg_query.ColumnRef) string {
	if ref == nil {
		return ""
	}
	return ref.Fields[len(ref.Fields)-1].GetString_().GetSval()
}

func hasPart(tree protoreflect.Message, matches func(part any) bool) bool {
	found := matches(tree.Interface())
	eachMessage(tree, func(part protoreflect.Message) { found = found || hasPart(part, matches) })
	return found
}

// Introduces reports whether a query defines name as the alias of a table or of a column. A column that is computed
// from another column of the same name does not count.
func Introduces(stmt *pg_query.SelectStmt, name string) bool {
	return stmt != nil && hasPart(stmt.ProtoReflect(), func(part any) bool {
		switch n := part.(type) {
		case *pg_query.Alias:
			return n.Aliasname == name || slices.Contains(Names(n.Colnames), name)
		case *pg_query.CommonTableExpr:
			return n.Ctename == name || slices.Contains(Names(n.Aliascolnames), name)
		case *pg_query.ColumnDef:
			return n.Colname == name
		case *pg_query.ResTarget:
			return cmp.Or(n.Name, ColumnName(n.Val)) == name && !Mentions(name, n.Val)
		}
		return false
	})
}

// MeansInnerColumn reports whether a subquery uses a bare name in a way that makes no sense for a column of an enclosing
// query: as in entry_id > x.entry_id, max(entry_id), or ORDER BY entry_id.
func MeansInnerColumn(stmt *pg_query.SelectStmt, name string) bool {
	isNamed := func(n *pg_query.Node) bool { return lastName(n.GetColumnRef()) == name }
	isBare := func(n *pg_query.Node) bool { return isNamed(n) && len(n.GetColumnRef().Fields) == 1 }
	return stmt != nil && hasPart(stmt.ProtoReflect(), func(part any) bool {
		switch n := part.(type) {
		case *pg_query.A_Expr:
			return isNamed(n.Lexpr) && isNamed(n.Rexpr) && isBare(n.Lexpr) != isBare(n.Rexpr)
		case *pg_query.FuncCall:
			function := Names(n.Funcname)[len(n.Funcname)-1]
			return (function == "min" || function == "max") && slices.ContainsFunc(n.Args, isBare)
		case *pg_query.SortBy:
			return isBare(n.Node)
		}
		return false
	})
}
