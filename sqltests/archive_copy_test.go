package sqltests_test

import (
	"os"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/tools/longtest"
)

// TestArchiveOfCopy_Slow fails if a node takes a copy of its data directory for the original, or a restart for a copy.
func TestArchiveOfCopy_Slow(t *testing.T) {
	longtest.Slow(t)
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
	wantTold(t, conn, "ADOPT ARCHIVE", "^55006 .*timeline .*ADOPT ARCHIVE FORCE")
	mustExec(t, conn, "ADOPT ARCHIVE FORCE")
	wantColumn(t, conn, ownership, "owned")
}

// TestArchiveOutlivesReplica_Slow follows the hint for a lost node that had the only replica of an archived stream.
func TestArchiveOutlivesReplica_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	const recoverIt = "ALTER STREAM logs RECOVER FROM ARCHIVE"
	c := cluster(t, 3)
	conn := connect(t, c.DSN(1))
	waitFor(t, conn, "3", "SELECT count(*)::text FROM walle.nodes WHERE alive AND cluster_version >= 8")
	mustExec(t, conn, "ALTER CLUSTER SET (archive = '"+t.TempDir()+"')",
		"CREATE STREAM logs (n int) WITH (members = '{n3}', lease = '1s', max_lease = '1s', local_retention = '1ms')",
		"CLAIM STREAM logs", "INSERT INTO logs VALUES (1), (2)", "RELEASE STREAM logs")
	waitFor(t, conn, "3", "SELECT first::text FROM walle.replicas WHERE stream = 'logs'")
	noError(t, c.Act(t.Context(), 3, "kill"))
	waitFor(t, conn, "false", "SELECT alive::text FROM walle.nodes WHERE name = 'n3'")
	wantTold(t, conn, "DROP NODE n3 FORCE", "^55006 .*archived entries, such as 1 to 2 .*"+recoverIt)
	mustExec(t, conn, recoverIt, "DROP NODE n3 FORCE", "CLAIM STREAM logs", "INSERT INTO logs VALUES (3)")
	wantColumn(t, conn, "SELECT n FROM logs WHERE n = entry_id", "1 2 3")
}
