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
			if endsInStar(n.Val.GetColumnRef()) { // a list of columns
				return
			}
		case *pg_query.ColumnRef:
			found = found || (n.Fields[0].GetString_().GetSval() == alias && (len(n.Fields) == 1 || endsInStar(n)))
			return
		}
		eachMessage(m, visit)
	}
	visit(stmt.ProtoReflect())
	return found
}

func endsInStar(ref *pg_query.ColumnRef) bool {
	return ref != nil && ref.Fields[len(ref.Fields)-1].GetAStar() != nil
}
