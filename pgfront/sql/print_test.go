package sql

import (
	"regexp"
	"strings"
	"testing"

	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/pgerror"
)

func reprinted(t *testing.T, expression string) (text string) {
	t.Helper()
	tree, err := pg_query.Parse("SELECT " + expression)
	if err != nil {
		t.Fatalf("%s: %v", expression, err)
	}
	texts, columns, err := CutAtColumns(tree.Stmts[0].Stmt.GetSelectStmt().TargetList[0].GetResTarget().Val)
	if err != nil {
		t.Fatalf("%s: %v", expression, err)
	}
	for i, column := range columns {
		text += texts[i] + column
	}
	return text + texts[len(columns)]
}

// TestPrintedStructure fails if any form, as an operand of any other, is stored as a text that is parsed differently.
func TestPrintedStructure(t *testing.T) {
	forms := []string{"_ + b", "b - _", "_ ^ b", "- _", "_ || b", "_ = b", "b < _", "_ AND b", "b OR _", "NOT _", "_ IS NULL",
		"_ IS NOT TRUE", "_ IS JSON", "_ IS DISTINCT FROM b", "b IS NOT DISTINCT FROM _", "_ IN (1, 2)", "b NOT IN (_, 2)",
		"_ = ANY (b)", "b <> ALL (_)", "_ BETWEEN 1 AND 2", "b BETWEEN _ AND _", "_ LIKE b", "b NOT ILIKE _ ESCAPE _",
		"_ SIMILAR TO _", "_::int", `_ COLLATE "C"`, "_[1]", "b[_:_]", "ARRAY[_]", "CASE _ WHEN _ THEN _ END", "coalesce(_, b)",
		"nullif(_, b)", "greatest(_, b)", "f(_)", "_ AT TIME ZONE _", "ROW(_, b)", "-1", "-1.5", "'walle_parentheses'"}
	spelling := regexp.MustCompile(`,?"location":-?\d+|,"funcformat":"\w+"`)
	treeOf := func(expression string) string {
		tree, _ := pg_query.ParseToJSON("SELECT " + expression) // "" differs from any tree
		return spelling.ReplaceAllString(tree, "")
	}
	operand := regexp.MustCompile(`\b_\b`)
	for _, outer := range forms {
		for _, inner := range forms {
			written := operand.ReplaceAllString(outer, "("+operand.ReplaceAllString(inner, "a")+")")
			if text := reprinted(t, written); treeOf(text) != treeOf(written) {
				t.Errorf("%s is printed as %s", written, text)
			}
		}
	}
}

// TestPrintedAsReleased fails if CREATE OR ALTER would not recognize the texts that release 0.8 has stored.
func TestPrintedAsReleased(t *testing.T) {
	for _, stored := range []string{"(a > 0 AND (b IS NULL OR NOT c))", "((a + b) > 1)", "((a IS NULL) = b)", "(a + 1 BETWEEN 1 AND 5)",
		"(CAST(doc ->> 'n' AS int) IN (1, 2))", "lower(a || b)", "(a" + strings.Repeat(" IS NULL", 200) + ")"} {
		if text := reprinted(t, stored); text != stored {
			t.Errorf("%s is printed as %s", stored, text)
		}
	}
}

// The printer is C, and this sum would overflow its stack.
func TestPrintedDepth(t *testing.T) {
	for terms, code := range map[int]string{800: "", 4900: "54001"} {
		list, err := Parse("SELECT a" + strings.Repeat(" + 1", terms))
		if err != nil {
			t.Fatal(err)
		}
		_, _, err = CutAtColumns(list[0].(*Select).Stmt.TargetList[0].GetResTarget().Val)
		if (err == nil) != (code == "") || (err != nil && !pgerror.HasCode(err, code)) {
			t.Errorf("%d terms: %v, want %q", terms, err, code)
		}
	}
}
