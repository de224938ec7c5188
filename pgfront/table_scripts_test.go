package pgfront_test

import (
	"context"
	"os"
	"testing"

	"github.com/walle-log/walle/sqltests"
)

// TestTableScripts runs the scripts about the columns of tables in this process, where they also meet the mutants and the
// race detector.
func TestTableScripts(t *testing.T) {
	runScripts(t, "table_exposed.slt", "table_names.slt", "table_counter_calls.slt")
}

// TestDraftScripts does the same for DDL in transactions.
func TestDraftScripts(t *testing.T) {
	runScripts(t, "ddl_transaction.slt", "ddl_conflict.slt", "ddl_filled.slt")
}

func runScripts(t *testing.T, names ...string) {
	t.Parallel()
	s := serve(t, 1)
	target := sqltests.Target{System: "walle", Protocol: sqltests.Extended, Nodes: 1}
	target.Open = func(ctx context.Context, _ int) (sqltests.Session, error) {
		return sqltests.Open(ctx, s.dsn(0), target.Protocol)
	}
	for _, name := range names {
		script := must(sqltests.Parse(name, string(must(os.ReadFile("../sqltests/slt/"+name)))))
		problems, _ := sqltests.RunScript(t.Context(), target, script)
		for _, problem := range problems {
			t.Error(problem)
		}
	}
}
