package sqltests_test

import (
	"fmt"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// TestDriversInCutOffRegion_Slow fails unless drivers that query the system catalogs by themselves can connect in a region
// without the catalog's majority, and use its independent stream. Any other stream must fail there, and not answer.
func TestDriversInCutOffRegion_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := cluster(t, 3)
	for node := 4; node <= 5; node++ {
		if err := c.Act(t.Context(), node, "join", "--region", "eu"); err != nil {
			t.Fatal(err)
		}
	}
	conn := connect(t, c.DSN(4))
	mustExec(t, conn, "ALTER CLUSTER walle SET (catalog_replicas = 5)")
	waitFor(t, conn, "5", "SELECT count(*)::text FROM walle.nodes WHERE keeps_catalog")
	waitFor(t, conn, "0", "SELECT count(*)::text FROM walle.changes")
	for _, name := range []string{"by_asyncpg", "by_jdbc"} {
		mustExec(t, conn, "CREATE STREAM "+name+" (item text, sizes int[]) WITH (regions = '{eu}', replicas = 2, independent = true)")
	}
	mustExec(t, conn, "CREATE STREAM far (n int) WITH (members = '{n1,n2,n4}')", "SELECT FROM far")
	waitFor(t, connect(t, c.DSN(5)), "0", "SELECT count(*)::text FROM far")
	for node := 1; node <= 3; node++ {
		mustAct(t, c, node, "pause")
	}
	// By then, a node would pose as read-only if it took itself for cut off.
	waitFor(t, conn, "3", "SELECT count(*)::text FROM walle.nodes WHERE NOT alive")
	waitFor(t, conn, "slept", "SELECT 'slept' FROM pg_sleep(6)")

	t.Run("asyncpg", func(t *testing.T) {
		t.Parallel()
		application(t, python(t, "asyncpg"), "testdata/asyncpg_region.py", c.DSN(4), c.DSN(5))
	})
	t.Run("JDBC", func(t *testing.T) {
		t.Parallel()
		url := func(node int) string { return fmt.Sprintf("jdbc:postgresql://%s/walle?user=app", c.Addr(node)) }
		application(t, append(java(t), "testdata/jdbc/Region.java", url(4), url(5))...)
	})
}
