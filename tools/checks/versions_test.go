package checks

import (
	"go/ast"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/walle-log/walle/catalog/state"
)

// TestNoGatesForOldVersions fails where code asks for a cluster version that every serving cluster has.
func TestNoGatesForOldVersions(t *testing.T) {
	named := []string{"VersionFirst", "VersionNames", "VersionMembership", "VersionPlacement", "VersionRoles"}
	for _, f := range goFiles(t) {
		if f.test() || f.dir() == "catalog/state" {
			continue
		}
		f.selectors(func(sel *ast.SelectorExpr, pkg, name string) {
			number, err := strconv.Atoi(strings.TrimPrefix(name, "Version"))
			if pkg == "state" && (slices.Contains(named, name) || err == nil && number <= int(state.VersionOldest)) {
				t.Errorf("%s: a node that serves has state.%s already", f.fset.Position(sel.Pos()), name)
			}
		})
	}
}
