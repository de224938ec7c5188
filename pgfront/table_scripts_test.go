package pgfront_test

import (
	"context"
	"os"
	"testing"

	"github.com/walle-log/walle/internal/slt"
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
	target := slt.Target{System: "walle", Protocol: slt.Extended, Nodes: 1}
	target.Open = func(ctx context.Context, _ int) (slt.Session, error) {
		return slt.Open(ctx, s.dsn(0), target.Protocol)
	}
	for _, name := range names {
		script := must(slt.Parse(name, string(must(os.ReadFile("../sqltests/slt/"+name)))))
		problems := slt.RunScript(t.Context(), target, script).Problems
		for _, problem := range problems {
			t.Error(problem)
		}
	}
}
