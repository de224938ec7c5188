package pgfront_test

import (
	"testing"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine/enginetest"
)

// A node of release 0.6 could read neither the definition of an index, nor a look-up that mixes a key with ids.
func TestIndexesAtVersion9(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		conn := serveVersion(t, 1, state.Version9).connect(0)
		exec(t, conn, "CREATE STREAM s (k int) WITH (key = 'k')", "CLAIM STREAM s", "INSERT INTO s VALUES (1), (2), (3)")
		const create = "CREATE INDEX ON s (k)"
		_, err := conn.Exec(t.Context(), create)
		wantError(t, create, err, "0A000")
		eventually(t, conn, "4", "SELECT sum(k)::text FROM s WHERE k = 1 OR entry_id > 2")
	})
}

// A prepared statement keeps its result while an index comes and goes, also with an argument in the index's expression.
func TestPreparedWithIndex(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		conn := serveVersion(t, 1, state.Version10).connect(0)
		exec(t, conn, "CREATE STREAM s (n int)", "CLAIM STREAM s", "INSERT INTO s SELECT generate_series(1, 2000)",
			"PREPARE q (int) AS SELECT count(*)::text FROM s WHERE n % $1 = 7")
		for _, change := range []string{"CREATE INDEX i ON s ((n % 1000))", "DROP INDEX i", "CREATE INDEX i ON s ((n % 100))"} {
			exec(t, conn, change)
			eventually(t, conn, "0", "SELECT count(*)::text FROM walle.indexes WHERE state <> 'ready'")
			eventually(t, conn, "2", "EXECUTE q (1000)")
			eventually(t, conn, "20", "EXECUTE q (100)")
		}
	})
}

// A node of release 0.7 could read neither an index on several columns, nor a column of type inet.
func TestPartsAndAddressesAtVersion10(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		conn := serveVersion(t, 1, state.Version10).connect(0)
		exec(t, conn, "CREATE STREAM s (a int, b int)")
		for _, sql := range []string{"CREATE INDEX ON s (a, b)", "CREATE STREAM t (a inet)", "ALTER STREAM s ADD COLUMN c cidr[]",
			"ALTER STREAM s DROP COLUMN b, ADD COLUMN c inet", "CREATE OR ALTER STREAM s (a int, b int, c inet)"} {
			_, err := conn.Exec(t.Context(), sql)
			wantError(t, sql, err, "0A000")
		}
	})
}
