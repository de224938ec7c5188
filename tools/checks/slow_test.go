package checks

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"
	"testing"
)

// TestSlowTestsAsk fails where plain go test would run a slow test, or would skip one that make test-slow does not run.
func TestSlowTestsAsk(t *testing.T) {
	otherModules := []string{"examples/sqlite", "examples/raftfsm", "tools/deploy"}
	for _, f := range goFiles(t) {
		if !f.test() || slices.Contains(otherModules, f.dir()) {
			continue
		}
		for _, d := range f.ast.Decls {
			if test, ok := d.(*ast.FuncDecl); ok && strings.HasSuffix(test.Name.Name, "_Slow") != beginsWithSlow(test.Body) {
				t.Errorf("%s: a name that ends in _Slow and a first call of longtest.Slow(t) go together", f.at(test.Pos()))
			}
		}
	}
}

func beginsWithSlow(body *ast.BlockStmt) bool {
	if body == nil || len(body.List) == 0 {
		return false
	}
	first, ok := body.List[0].(*ast.ExprStmt)
	return ok && types.ExprString(first.X) == "longtest.Slow(t)"
}
