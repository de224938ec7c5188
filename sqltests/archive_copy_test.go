package sqltests_test

import (
	"os"
	"testing"

	"github.com/jackc/pgx/v5"
)

// TestArchiveOfCopy fails if a node takes a copy of its data directory for the original, or a restart for a copy.
func TestArchiveOfCopy(t *testing.T) {
	t.Parallel()
	const ownership = "SELECT ownership FROM walle.archive"
	c := cluster(t, 1)
	restart := func(meanwhile func()) *pgx.Conn {
		c.KillAll()
		meanwhile()
		noError(t, c.StartAll(t.Context()))
		return connect(t, c.DSN(1))
	}
	conn := connect(t, c.DSN(1))
	waitFor(t, conn, "1", "SELECT count(*)::text FROM walle.nodes WHERE cluster_version >= 7")
	mustExec(t, conn, "ALTER CLUSTER SET (archive = '"+t.TempDir()+"')")
	data := one(t, conn, "SHOW data_directory")
	waitFor(t, restart(func() {}), "owned", ownership)

	conn = restart(func() {
		noError(t, os.Rename(data, data+"-original"))
		noError(t, os.CopyFS(data, os.DirFS(data+"-original")))
	})
	waitFor(t, conn, "foreign", ownership)
	waitFor(t, conn, "degraded", "SELECT status FROM walle.health WHERE problem = 'archive_foreign'")
	mustExec(t, conn, "ADOPT ARCHIVE")
	wantColumn(t, conn, ownership, "owned")

	conn = restart(func() {
		noError(t, os.RemoveAll(data))
		noError(t, os.Rename(data+"-original", data))
	})
	waitFor(t, conn, "foreign", ownership)
}
