package checks

import (
	"go/ast"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/walle-log/walle/catalog/state"
)

// readOldCatalogs are the files outside catalog/state that work on a catalog before it has state.VersionOldest.
var readOldCatalogs = []string{
	"catalog/follow.go",              // runs the fold
	"catalog/recover_cluster.go",     // continues the log of an old directory
	"cmd/walle/recovery/archive.go",  // reads an old directory
	"catalog/catalogtest/cluster.go", // makes one for tests
}

// TestNoGatesForOldVersions fails where code asks for a cluster version that every serving cluster has.
func TestNoGatesForOldVersions(t *testing.T) {
	named := []string{"VersionFirst", "VersionNames", "VersionMembership", "VersionPlacement", "VersionRoles"}
	for _, f := range goFiles(t) {
		if f.test() || f.dir() == "catalog/state" || slices.Contains(readOldCatalogs, f.name) {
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
