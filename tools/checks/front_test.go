package checks

import (
	"go/ast"
	"maps"
	"slices"
	"strings"
	"testing"
)

// frontLayers are the packages of the front that know a session, each with those of them that it may import. The root may
// import all, and the other packages none.
var frontLayers = map[string][]string{
	"session":           {},
	"statement":         {"session"},
	"statement/insert":  {"session", "statement"},
	"statement/claim":   {"session", "statement"},
	"statement/copying": {"session", "statement", "statement/insert"},
	"statement/consume": {"session", "statement", "statement/claim"},
}

// TestFrontLayers fails where an import within pgfront goes against the direction protocol, statements, session.
func TestFrontLayers(t *testing.T) {
	for _, f := range goFiles(t) {
		from, below := strings.CutPrefix(f.dir(), "pgfront/")
		if !below || f.test() {
			continue
		}
		allowed, listed := frontLayers[from]
		if under(from, "statement") && !listed {
			t.Errorf("%s: its package is not in frontLayers", f.name)
		}
		for _, p := range f.imports() {
			to := strings.TrimPrefix(p, module+"/pgfront/")
			if _, knowsSession := frontLayers[to]; p == module+"/pgfront" || knowsSession && !slices.Contains(allowed, to) {
				t.Errorf("%s imports %s: imports go protocol -> statements -> session -> the other packages", f.name, p)
			}
		}
	}
}

// TestSessionKeepsItsFields fails where another package could assign to a transaction's rows or to a pending reply. An
// embedded type counts too, since it lends its methods.
func TestSessionKeepsItsFields(t *testing.T) {
	unseen := map[string]bool{"Session": true, "Transaction": true, "Group": true, "Output": true}
	for _, f := range goFiles(t) {
		if f.dir() != "pgfront/session" {
			continue
		}
		for n := range ast.Preorder(f.ast) {
			def, ok := n.(*ast.TypeSpec)
			if !ok || !unseen[def.Name.Name] {
				continue
			}
			delete(unseen, def.Name.Name)
			for _, field := range def.Type.(*ast.StructType).Fields.List {
				if field.Names == nil || slices.ContainsFunc(field.Names, (*ast.Ident).IsExported) {
					t.Errorf("%s: other packages can reach this field of %s: give them a method", f.at(field.Pos()), def.Name.Name)
				}
			}
		}
	}
	if len(unseen) > 0 {
		t.Errorf("package session has no type %v", slices.Sorted(maps.Keys(unseen)))
	}
}
