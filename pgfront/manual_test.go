package pgfront

import (
	"os"
	"reflect"
	"regexp"
	"testing"

	"github.com/walle-log/walle/pgfront/sql"
)

// TestManualListsEveryStatement fails if a row of statements.go has no example in the manual's list of statements,
// or if an example there is not a statement of WALLE.
func TestManualListsEveryStatement(t *testing.T) {
	const page = "../docs/sql/statements.md"
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	table := newStatementTable()
	delete(table, reflect.TypeFor[*sql.Empty]())
	delete(table, reflect.TypeFor[*sql.Unsupported]())

	listed := make(map[*kind]bool)
	for _, example := range codeInFirstColumn(string(text)) {
		parsed, err := sql.Parse(example, table.grammar()...)
		switch {
		case err != nil:
			t.Errorf("%s: %s: %v", page, example, err)
		case len(parsed) != 1 || table[reflect.TypeOf(parsed[0])] == nil:
			t.Errorf("%s: %s is not one supported statement", page, example)
		default:
			listed[table.kindOf(parsed[0])] = true
		}
	}
	for typ, kinds := range table {
		for i, k := range kinds {
			if !listed[k] {
				t.Errorf("%s has no example of %v (row %d of that type)", page, typ, i+1)
			}
		}
	}
}

// codeInFirstColumn returns the code spans in the first column of a page's tables.
func codeInFirstColumn(page string) (spans []string) {
	firstCell, code := regexp.MustCompile(`(?m)^\|[^|]*`), regexp.MustCompile("`([^`]+)`")
	for _, cell := range firstCell.FindAllString(page, -1) {
		for _, match := range code.FindAllStringSubmatch(cell, -1) {
			spans = append(spans, match[1])
		}
	}
	return spans
}
