package sql

import (
	"iter"
	"strings"

	pg_query "github.com/pganalyze/pg_query_go/v5"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/walle-log/walle/query/syntax"
)

// nodesOf returns the nodes of a tree that have type T, parents before their descendants.
func nodesOf[T proto.Message](tree proto.Message) iter.Seq[T] {
	return func(yield func(T) bool) { yieldNodes(tree.ProtoReflect(), yield) }
}

func yieldNodes[T proto.Message](m protoreflect.Message, yield func(T) bool) (more bool) {
	if node, ok := m.Interface().(T); ok && !yield(node) {
		return false
	}
	return allBelow(m, func(below protoreflect.Message) bool { return yieldNodes(below, yield) })
}

// deeperThan reports whether a tree has more than the given number of levels of messages.
func deeperThan(m protoreflect.Message, levels int) bool {
	return levels == 0 || !allBelow(m, func(below protoreflect.Message) bool { return !deeperThan(below, levels-1) })
}

// allBelow calls the function visit for each message directly below m, until that function returns false. It reports
// whether all calls have returned true.
func allBelow(m protoreflect.Message, visit func(protoreflect.Message) bool) bool {
	more := true
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.Message() == nil:
		case !f.IsList():
			more = visit(v.Message())
		default:
			for i := 0; i < v.List().Len() && more; i++ {
				more = visit(v.List().Get(i).Message())
			}
		}
		return more
	})
	return more
}

// CalledFunctions returns the functions that an expression calls, each with its schema if the call names one.
func CalledFunctions(e *pg_query.Node) (names []string) {
	for call := range nodesOf[*pg_query.FuncCall](e) {
		names = append(names, strings.Join(syntax.Names(call.Funcname), "."))
	}
	return names
}

// HasParams reports whether an expression has a parameter.
func HasParams(e *pg_query.Node) bool {
	for range nodesOf[*pg_query.ParamRef](e) {
		return true
	}
	return false
}
