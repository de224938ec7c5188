package roundtrip

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"math/rand/v2"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgdata"
)

// TestTypesAreListed fails if a column can have a type, or a modifier of a type, that types.go lacks.
func TestTypesAreListed(t *testing.T) {
	for _, info := range pgdata.Load().Types {
		oid := datum.OID(info.OID)
		if !datum.Storable(oid) || info.IsArray() { // each listed type has its array
			continue
		}
		listed := filtered(allTypes, func(c *columnType) bool { return c.is(info.Name) && c.oid == info.OID })
		if listed == nil {
			t.Errorf("a column can have the type %s: add it to scalarTypes", info.Name)
		}
		if hasModifier := datum.FormatType(oid, 5) != datum.TypeName(oid); hasModifier && len(listed) < 2 {
			t.Errorf("the type %s can have a modifier: add it to scalarTypes with one and without", info.Name)
		}
	}
}

// TestFormsAreListed fails if the parser knows a clause of INSERT or COPY, or COPY an option or a format, that no way uses.
func TestFormsAreListed(t *testing.T) {
	used := map[string]bool{"Copy.Where": true} // which is refused
	for _, text := range sampleStatements() {
		parsed, err := sql.Parse(text)
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		stmt := reflect.ValueOf(parsed[0]).Elem()
		for field, v := range stmt.Fields() {
			name := stmt.Type().Name() + "." + field.Name
			used[name] = used[name] || !v.IsZero()
		}
		if c, ok := parsed[0].(*sql.Copy); ok {
			for _, option := range c.Options {
				used[option.Name], used[option.Value] = true, true
			}
		}
	}
	inspect(t, "pgfront/statement/copying/options.go", func(clause *ast.CaseClause) {
		for _, e := range clause.List {
			if word, err := strconv.Unquote(types.ExprString(e)); err == nil && !used[word] {
				t.Errorf("no way uses %q in the options of COPY: add one to copyWays", word)
			}
		}
	})
	for name, isUsed := range used {
		if !isUsed {
			t.Errorf("no way uses sql.%s: add one to insertWays or copyWays", name)
		}
	}
}

// sampleStatements returns those of all ways in that can make theirs without a server, and one of COPY TO.
func sampleStatements() []string {
	d := dice{rand.New(rand.NewPCG(1, 1))}
	t := &trip{dice: d, relation: newRelation(d, "t", kinds[len(kinds)-1], shape{}), returning: " RETURNING *"}
	t.counterForm.always = true
	texts := []string{"COPY (TABLE t) TO STDOUT (" + quotedFormat.options + ")"}
	for _, way := range sqlWaysIn {
		if way.name != "INSERT by EXECUTE" && way.name != "INSERT from a table" {
			for _, s := range way.statements(t, t.drawBatch(d, way, t.columns, size{rows: 1})) {
				texts = append(texts, s.sql)
			}
		}
	}
	return texts
}

// TestBoundariesAreCurrent fails if a constant has changed, so that a size is no longer just beyond it.
func TestBoundariesAreCurrent(t *testing.T) {
	constants := map[string][]string{} // of each directory, as name=value
	for _, b := range slices.Concat(rowBoundaries, byteBoundaries) {
		if constants[b.dir] == nil {
			inspect(t, b.dir+"/*.go", func(spec *ast.ValueSpec) {
				for i, e := range spec.Values {
					if v, err := types.Eval(token.NewFileSet(), nil, token.NoPos, types.ExprString(e)); err == nil && v.Value != nil {
						constants[b.dir] = append(constants[b.dir], spec.Names[i].Name+"="+v.Value.String())
					}
				}
			})
		}
		if !slices.Contains(constants[b.dir], b.constant+"="+strconv.Itoa(b.value)) {
			t.Errorf("%s has no constant %s = %d: bring sizes.go up to date", b.dir, b.constant, b.value)
		}
	}
}

// inspect visits the nodes of one type in the product's files that match a pattern.
func inspect[N ast.Node](t *testing.T, pattern string, visit func(N)) {
	paths := filtered(must(filepath.Glob("../../../"+pattern)), func(path string) bool { return !strings.HasSuffix(path, "_test.go") })
	if paths == nil {
		t.Fatalf("no file matches %s", pattern)
	}
	for _, path := range paths {
		for node := range ast.Preorder(must(parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution))) {
			if n, ok := node.(N); ok {
				visit(n)
			}
		}
	}
}
