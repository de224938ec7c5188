package syntax

import (
	"slices"

	pg_query "github.com/pganalyze/pg_query_go/v5"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Mentions reports whether some expressions refer to a column with a name, of any table.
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
