package sqltests_test

import (
	"errors"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/tools/longtest"
)

// TestReadBelowFirst_Slow fails where a program cannot tell a read below the first entry from other errors with that code,
// or does not learn which entry is the first.
func TestReadBelowFirst_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	conn := connect(t, cluster(t, 1).DSN(1))
	mustExec(t, conn, "DROP STREAM IF EXISTS short", "CREATE STREAM short", "CLAIM STREAM short",
		"INSERT INTO short VALUES ('a'), ('b'), ('c')", "TRIM STREAM short TO 3")
	trimmed := [6]string{"22023", "public", "short", "entry_id", "first_entry_id", "The lowest entry kept is 3."}
	for text, want := range map[string][6]string{
		"SELECT data FROM short WHERE entry_id = 2":             trimmed,
		"SELECT count(*) FROM short WHERE entry_id > 1":         trimmed,
		"TAIL STREAM short FROM 1":                              trimmed,
		"COPY (SELECT * FROM tail('short', 2)) TO STDOUT":       trimmed,
		"TAIL STREAM short FROM 0":                              {"22023"},
		"INSERT INTO short (entry_id, data) VALUES (9, 'hole')": {"22023", "", "", "", "", "The last entry is 3."},
	} {
		_, err := conn.Exec(t.Context(), text)
		told, ok := errors.AsType[*pgconn.PgError](err)
		if !ok {
			t.Errorf("%s: %v", text, err)
			continue
		}
		if got := [6]string{told.Code, told.SchemaName, told.TableName, told.ColumnName, told.ConstraintName, told.Detail}; got != want {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
}
