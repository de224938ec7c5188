package pgfront_test

import (
	"testing"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine/enginetest"
)

// A session with the settings of pg_dump sees nothing that PostgreSQL would refuse. sqltests loads real dumps.
func TestExportedCatalog(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		conn := serveVersion(t, 1, state.VersionNewest).connect(0)
		exec(t, conn, "CREATE STREAM s (a text) WITH (retention = '1d')", "CREATE INDEX plain ON s (a)", "CREATE INDEX ON s ((a::int))",
			"SET search_path = ''")
		eventually(t, conn, "1", "SELECT count(*)::text FROM pg_publication")
		exec(t, conn, "SET synchronize_seqscans = off")
		eventually(t, conn, "0", "SELECT count(*)::text FROM pg_publication")
		eventually(t, conn, "0", "SELECT count(*)::text FROM pg_attrdef")
		eventually(t, conn, "plain s s_pkey", "SELECT string_agg(concat(relname, reloptions), ' ' ORDER BY relname) FROM pg_class")
	})
}
