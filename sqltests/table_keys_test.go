package sqltests_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// Of a new rule and a statement that violates it, at most one may succeed. A rule that has failed must be gone.
func TestRuleRacesRows_Slow(t *testing.T) {
	longtest.Slow(t)
	c := cluster(t, 3)
	owner, writer := connect(t, c.DSN(1)), connect(t, c.DSN(2))
	for i := range 40 {
		table := fmt.Sprint("raced_", i)
		rule := "ALTER TABLE " + table + []string{" ADD UNIQUE (a, b)", " ADD c int NOT NULL"}[i%2]
		insert := "INSERT INTO " + table + " (a, b) VALUES (1, 1), (1, 1)"
		mustExec(t, owner, "CREATE TABLE "+table+" (a int, b int)")
		var ruleErr, rowsErr error
		var both sync.WaitGroup
		both.Go(func() { _, ruleErr = owner.Exec(t.Context(), rule) })
		both.Go(func() { _, rowsErr = writer.Exec(t.Context(), insert) })
		both.Wait()
		t.Logf("%s: %v; the rows: %v", rule, ruleErr, rowsErr)
		if ruleErr != nil {
			mustExec(t, owner, insert)
		} else {
			wantColumn(t, owner, "SELECT count(*) FROM "+table, "0")
		}
	}
}

// A COPY that is too long to be atomic must end at a group with a duplicate, and leave no hole.
func TestCopyStopsAtFurtherKey_Slow(t *testing.T) {
	longtest.Slow(t)
	conn := connect(t, cluster(t, 1).DSN(1))
	mustExec(t, conn, "CREATE TABLE copied (a int, b int DEFAULT 0, UNIQUE (a, b))", "INSERT INTO copied VALUES (20000)")
	var input strings.Builder
	for i := range 70_000 {
		fmt.Fprintln(&input, i)
	}
	_, err := conn.PgConn().CopyFrom(t.Context(), strings.NewReader(input.String()), "COPY copied (a) FROM STDIN")
	if err == nil || !strings.Contains(err.Error(), "copied_a_b_key") {
		t.Errorf("COPY ends with %v", err)
	}
	wantColumn(t, conn, "SELECT max(a) FROM copied", "20000")
}
