package pgfront

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/tools/fuzztest"
)

// TestEveryStatementHasRow fails if a statement can be parsed, and the table does not say what to do with it.
func TestEveryStatementHasRow(t *testing.T) {
	rows := make(map[string][]*kind)
	for typ, kinds := range newStatementTable() {
		rows[typ.Elem().Name()] = kinds
	}
	for _, name := range StatementTypes(t, "sql", "admin", ".", "statement/claim", "statement/consume", "statement/copying", "statement/insert") {
		last := slices.IndexFunc(rows[name], func(k *kind) bool { return k.matches == nil })
		switch {
		case last < 0:
			t.Errorf("statements.go has no row that takes every %s", name)
		case last < len(rows[name])-1:
			t.Errorf("a row for %s is never reached: those with when come first", name)
		}
	}
}

// TestRules fails if a row would let a change escape the audit trail, or survive a ROLLBACK.
func TestRules(t *testing.T) {
	ofReaders := []reflect.Type{reflect.TypeFor[*sql.AckConsumer](), reflect.TypeFor[*sql.Receive](), reflect.TypeFor[*sql.Receipts]()}
	for typ, kinds := range newStatementTable() {
		appends := typ == reflect.TypeFor[*sql.Insert]() || typ == reflect.TypeFor[*sql.Copy]() ||
			slices.Contains(ofReaders, typ) && kinds[0].has(notInBlock)
		for _, k := range kinds {
			if k.has(writes) && !appends && !(k.has(audited) && k.has(notInBlock|drafts)) {
				t.Errorf("%v writes, and is no append: its rules are ddl, or it is drafted", typ)
			}
			if k.has(audited) && !typ.Implements(reflect.TypeFor[sql.HasObject]()) {
				t.Errorf("%v is audited, and has no method Object", typ)
			}
		}
	}
}

// FuzzStatements: whatever the grammar of the table accepts has a row, and an object that can be audited.
func FuzzStatements(tf *testing.F) {
	f := fuzztest.Varied(tf)
	table := newStatementTable()
	grammar := table.grammar()
	for _, seed := range []string{
		"ALTER NODE 'n-3' DISCARD COPY OF s; EXPLAIN DROP NODE n3 FORCE",
		"CREATE CLUSTER IF NOT EXISTS eu WITH (address = E'h:7433', connect = false)",
		`PREPARE p AS ALTER CLUSTER eu RENAME TO "EU"; ALTER CLUSTER eu RESET (address); DROP CLUSTER eu`,
		"GRANT ALL ON a, b TO c; DROP OWNED BY current_user; ALTER STREAM s RECOVER FROM n1; DISCARD ALL",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		statements, _ := sql.Parse(text, grammar...)
		for _, stmt := range statements {
			table.kindOf(stmt)
			if stmt.Tag() == "" {
				t.Errorf("%T has no tag", stmt)
			}
			session.ObjectOf(stmt, nil)
		}
	})
}

// StatementTypes lists the statements that the packages in some directories define: the types that embed a Source.
func StatementTypes(t *testing.T, dirs ...string) (names []string) {
	for _, dir := range dirs {
		files, err := filepath.Glob(filepath.Join(dir, "*.go"))
		if err != nil || files == nil {
			t.Fatalf("no files in %s: %v", dir, err)
		}
		for _, name := range files {
			file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
			if err != nil {
				t.Fatal(err)
			}
			for n := range ast.Preorder(file) {
				if def, ok := n.(*ast.TypeSpec); ok && embedsSource(def.Type) {
					names = append(names, def.Name.Name)
				}
			}
		}
	}
	return names
}

func embedsSource(def ast.Expr) bool {
	s, ok := def.(*ast.StructType)
	return ok && slices.ContainsFunc(s.Fields.List, func(f *ast.Field) bool {
		return f.Names == nil && strings.TrimPrefix(types.ExprString(f.Type), "sql.") == "Source"
	})
}
