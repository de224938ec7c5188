//go:build linux

package postgres_test

import (
	"context"
	"os"
	"testing"

	"github.com/walle-log/walle/failover/roster"
	"github.com/walle-log/walle/tools/longtest"
)

// With an archive, a restore must reach back beyond --keep, and a new machine must start from archived entries.
func TestArchive_Slow(t *testing.T) {
	longtest.Slow(t)
	d := newDatabase(t).withOwnCluster(1)
	d.must(os.Mkdir(rig.Path(d.stream), 0o700))
	d.admin("ALTER CLUSTER SET (archive = '"+rig.Path(d.stream)+"')", "CREATE STREAM $s WITH (local_retention = '1s')")
	a := d.filled("a").start("--keep=0").listed(roster.Primary)
	a.awaitLog("only one of the streams")
	d.admin("ALTER STREAM $s_backups SET (local_retention = '1s')")
	then := a.sql(create, "SELECT clock_timestamp()")
	a.sql("INSERT INTO t VALUES (2)")
	d.does("backup")
	a.stop()
	a.start("--keep=0", "--keep-archived=1d").is("/primary") // the list of backups is shorter than that
	for _, stream := range []string{"$s", "$s_backups"} {
		evicted := "SELECT first_local_entry_id > " + d.admin("SELECT max(entry_id) FROM "+stream) +
			" FROM walle.streams WHERE name = '" + stream + "'"
		a.await(func(context.Context) error { return expect(d.admin(evicted) == "t", "the nodes still have "+stream) })
	}
	a.stop()

	past := d.machine("past")
	d.declines("the earliest time", "restore", "--data", past.data, "--until", "2001-01-01T00:00:00Z")
	d.does("restore", "--data", past.data, "--until", then)
	past.plain()
	past.shows(values, "1")
	d.hasBackups(2)
	b := d.machine("b").start().is("/primary")
	b.shows(values, "1,2")
	b.stop()

	b.start("--keep=0", "--keep-archived=1ms").is("/primary")
	d.declines("the earliest time", "restore", "--data", d.machine("c").data, "--until", then)
}
