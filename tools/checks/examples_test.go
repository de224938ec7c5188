package checks

import (
	"go/ast"
	"go/doc"
	"strings"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// TestClientExamples_Slow fails where a type, function or method of the client has no example that go test runs.
func TestClientExamples_Slow(t *testing.T) {
	longtest.Slow(t)
	runs := make(map[string]bool)
	var names []string
	for _, f := range goFiles(t) {
		switch {
		case f.dir() != "client":
		case f.test():
			for _, e := range doc.Examples(f.ast) {
				runs[e.Name] = e.Output != "" || e.EmptyOutput
			}
		default:
			names = append(names, declared(f.ast)...)
		}
	}
	for _, name := range names {
		receiver, method, _ := strings.Cut(name, "_")
		if ast.IsExported(receiver) && (method == "" || ast.IsExported(method)) && !runs[name] {
			t.Errorf("package client has no Example%s with an output", name)
		}
	}
}

// declared lists types, functions and methods as their examples are named.
func declared(file *ast.File) (names []string) {
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.TypeSpec:
			names = append(names, n.Name.Name)
		case *ast.FuncDecl:
			name := n.Name.Name
			if n.Recv != nil {
				receiver := n.Recv.List[0].Type
				if pointer, ok := receiver.(*ast.StarExpr); ok {
					receiver = pointer.X
				}
				name = receiver.(*ast.Ident).Name + "_" + name
			}
			names = append(names, name)
			return false
		}
		return true
	})
	return names
}
