package syntax

import (
	pg_query "github.com/pganalyze/pg_query_go/v5"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// MayReadWholeRow says whether a query has alias or alias.* in an expression, where it may stand for a row as one value.
func MayReadWholeRow(stmt *pg_query.SelectStmt, alias string) (found bool) {
	var visit func(protoreflect.Message)
	visit = func(m protoreflect.Message) {
		switch n := m.Interface().(type) {
		case *pg_query.ResTarget:
			if EndsInStar(n.Val.GetColumnRef().GetFields()) { // a list of columns
				return
			}
		case *pg_query.ColumnRef:
			found = found || (n.Fields[0].GetString_().GetSval() == alias && (len(n.Fields) == 1 || EndsInStar(n.Fields)))
			return
		}
		eachMessage(m, visit)
	}
	visit(stmt.ProtoReflect())
	return found
}

// EndsInStar reports whether the last part of a reference is *.
func EndsInStar(parts []*pg_query.Node) bool {
	return len(parts) > 0 && parts[len(parts)-1].GetAStar() != nil
}
