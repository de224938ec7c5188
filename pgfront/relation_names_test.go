package pgfront_test

import (
	"testing"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine/enginetest"
)

// Before version 14, a sequence cannot avoid a name, and default names follow a rename. Scripts that PostgreSQL accepts
// must run then too, and the duplicate names that they leave must not stop IF NOT EXISTS.
func TestDefaultNamesBeforeVersion14(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		conn := serveVersion(t, 1, state.Version13).connect(0)
		exec(t, conn, "CREATE TABLE t_id_seq (n int)", "CREATE TABLE t (id serial PRIMARY KEY)",
			"CREATE TABLE IF NOT EXISTS t (id serial PRIMARY KEY)", "CREATE TABLE IF NOT EXISTS t_id_seq (n int)",
			"ALTER TABLE t RENAME TO u", "CREATE TABLE u_id_seq (id int CONSTRAINT u_pkey PRIMARY KEY)",
			"CREATE TABLE sale (item_id serial)")
		const sameSequence = "CREATE TABLE sale_item (id serial)"
		_, err := conn.Exec(t.Context(), sameSequence)
		wantError(t, sameSequence, err, "42P07")
	})
}
