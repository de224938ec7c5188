//go:build linux

package postgres_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/walle-log/walle/failover/roster"
	"github.com/walle-log/walle/tools/longtest"
	"github.com/walle-log/walle/tools/rig/pgrig"
)

const (
	create = "CREATE TABLE t AS SELECT 1 AS n"
	values = "SELECT string_agg(n::text, ',' ORDER BY n) FROM t"
)

// A standby must take over with the commits that were made while it was down, whatever ALTER SYSTEM says. The former
// primary must be rewound with its own configuration, and a switch must bring it back.
func TestFailover_Slow(t *testing.T) {
	longtest.Slow(t)
	d := newDatabase(t)
	a := d.filled("a").start().is("/primary")
	b := d.machine("b").start().is("/replica")
	b.stop()
	a.sql(create, "ALTER SYSTEM SET work_mem = '7MB'", "ALTER SYSTEM SET synchronous_standby_names = ''",
		"ALTER SYSTEM SET synchronous_commit = off", "SELECT pg_reload_conf()",
		"CREATE ROLE hasty; ALTER ROLE hasty SET synchronous_commit = local")
	a.shows("SHOW work_mem", "7MB")
	a.crashAhead(2)

	b.start().is("/primary").sql("INSERT INTO t VALUES (3)")
	a.start().shows(values, "1,3")
	a.hasAside(0)
	a.shows("SHOW work_mem", "7MB")
	a.awaitLog("postgresql.auto.conf is ignored")
	a.awaitLog("synchronous_commit=local for role hasty")

	a.listed(roster.Standby)
	b.listed(roster.Primary)
	d.does("switch", "--to", a.name)
	a.sql("INSERT INTO t VALUES (4)")
	b.shows(values, "1,3,4")
	d.must(expect(!strings.Contains(b.log(), "next=rewind"), "a switch has needed a rewind"))
}

// What a restarted primary shows must survive the loss of its disk, and a restore must stop at its time. A directory
// that does not fit the stream must be refused.
func TestOneServer_Slow(t *testing.T) {
	longtest.Slow(t)
	d := newDatabase(t)
	d.changesLimits = true // initdb chooses them
	a := d.machine("a").start().is("/primary")
	then := a.sql(create, "SELECT clock_timestamp()")
	d.run("/bin/mkdir", a.data+".space")
	_, err := query(d.ctx, pgrig.URL(a.addr), "CREATE TABLESPACE s LOCATION '"+a.data+".space'")
	d.must(expect(err != nil && strings.Contains(err.Error(), "pg_tblspc"), "a restore could overwrite a tablespace"))
	a.sql("CREATE UNLOGGED TABLE cache ()")
	a.crashAhead(2)
	a.start().shows(values, "1,2")
	a.awaitLog("empties the unlogged tables")
	a.crash()
	b := d.machine("b").start().is("/primary")
	b.shows(values, "1,2")

	past := d.machine("past")
	d.declines("the earliest time", "restore", "--data", past.data, "--until", "2001-01-01T00:00:00Z")
	d.does("restore", "--data", past.data, "--until", then)
	past.start().refuses("does not match the stream's")
	past.stream += "past"
	past.start().is("/primary").shows(values, "1")

	d.admin("DROP STREAM $s FORCE", "CREATE STREAM $s")
	b.refuses("may have commits that the stream has lost")
	a.start().refuses("may have commits that the stream has lost")
}

// Streams and directories that hold something else must be refused.
func TestBadInput_Slow(t *testing.T) {
	longtest.Slow(t)
	d := newDatabase(t)
	a := d.machine("a")
	for _, stream := range []string{"$s", "$s_backups", "$s_servers"} {
		d.admin("CREATE STREAM "+stream+" WITH (writers = 'any')", "INSERT INTO "+stream+" (data) VALUES ('{}')")
		a.start().refuses("was not written by")
		d.admin("DROP STREAM " + stream)
	}
	for _, stream := range []string{"$s", "$s_backups"} {
		d.admin("ALTER STREAM "+stream+" RESET (service)", "ALTER STREAM "+stream+" SET (retention = '7d')")
		a.start().refuses("RESET (retention, retention_bytes)")
		d.admin("ALTER STREAM " + stream + " RESET (retention, retention_bytes)")
	}
	a.start("-c", "Synchronous-Commit=off").refuses("has to set synchronous_commit itself")
	d.run("/bin/mkdir", "-p", filepath.Join(a.data, "photos"))
	a.start().refuses("neither empty nor a data directory")
	d.must(rig.WriteFile(filepath.Join(a.data, "PG_VERSION"), []byte("12\n")))
	a.start().refuses("it needs PostgreSQL 12")
}

// A directory that cannot be rewound, or whose WAL has been trimmed, must be moved aside and cloned.
func TestClonedAgain_Slow(t *testing.T) {
	longtest.Slow(t)
	d := newDatabase(t)
	a := d.primary("--keep=0")
	a.crashAhead(2)
	b := d.machine("b").start("--keep=0").listed(roster.Primary)
	a.start("--rewind-options", "user=unknown").shows(values, "1")
	a.hasAside(1)

	a.stop()
	b.sql("SELECT pg_switch_wal()", "INSERT INTO t VALUES (3)")
	d.does("backup")
	b.stop()
	a.start().is("/primary").shows(values, "1,3")
	a.hasAside(2)

	// The primary repairs a stream that someone else has trimmed.
	a.sql("INSERT INTO t VALUES (4)")
	d.must(os.Truncate(a.data+".log", 0))
	d.admin("SET walle_client.service = '$s'; TRIM STREAM $s TO (SELECT max(entry_id) FROM $s)")
	a.awaitLog("took a base backup")
	b.start().shows(values, "1,3,4")
}

// A primary must end if its supervisor is frozen, and be replaced if it is frozen itself. A standby that is promoted by
// hand must return to the stream.
func TestFrozen_Slow(t *testing.T) {
	longtest.Slow(t)
	d := newDatabase(t)
	a := d.filled("a").start("--lease=12s").is("/primary")
	b := d.machine("b").start("--lease=12s").is("/replica")
	a.sql(create)
	d.must(a.Freeze())
	b.is("/primary")
	a.await(func(ctx context.Context) error {
		_, err := query(ctx, pgrig.URL(a.addr), values)
		return expect(err != nil, "the former primary still answers")
	})
	d.must(a.Signal(syscall.SIGCONT))
	a.is("/replica")

	b.postmaster().Signal(syscall.SIGSTOP)
	a.is("/primary")
	b.is("/replica").sql("SELECT pg_promote(false)")
	b.awaitLog("promoted by hand")
	a.sql("INSERT INTO t VALUES (2)")
	b.shows(values, "1,2")
}

// A server that dies right after its promotion must not share a timeline with its successor, and must rejoin. In the
// first promotion, it has neither a primary to rewind from nor a backup to clone.
func TestDeathInPromotion_Slow(t *testing.T) {
	longtest.Slow(t)
	d := newDatabase(t)
	const hang = "recovery_end_command=echo promoted >&2; sleep 100"
	a := d.filled("a").start("-c", hang)
	a.awaitLog("promoted\n")
	a.crash()
	a.start().is("/primary").sql(create)
	b := d.machine("b").start("-c", hang).is("/replica")
	c := d.machine("c").start().is("/replica")
	c.stop()
	a.stop()
	b.awaitLog("promoted\n")
	b.crash()
	a.start().is("/primary").sql("INSERT INTO t VALUES (2)")
	a.shows("SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)", "00000005")
	b.start().shows(values, "1,2")
	c.start().shows(values, "1,2")
	b.hasAside(0)
}

// A change of max_connections must keep no server from starting, and must take effect in both directions.
func TestLimits_Slow(t *testing.T) {
	longtest.Slow(t)
	d := newDatabase(t)
	d.changesLimits = true
	a := d.filled("a").start().listed(roster.Primary)
	restartWith := func(limit string) {
		a.sql("ALTER SYSTEM SET max_connections = " + limit)
		d.does("restart")
		a.shows("SHOW max_connections", limit)
	}
	restartWith("40")
	restartWith("15")
	a.sql(create)
	d.machine("b").start().shows(values, "1")
	d.does("restore", "--data", d.machine("c").data)
}

// An existing database must be adopted only when it is stopped and loses nothing, and never into another's stream.
func TestAdoption_Slow(t *testing.T) {
	longtest.Slow(t)
	d := newDatabase(t)
	a, other := d.filled("a"), d.machine("other")
	d.run("initdb", "--no-sync", "--wal-segsize=1", other.data)
	stop := a.plain()
	a.sql(create, "CREATE UNLOGGED TABLE cache ()", "SELECT pg_create_physical_replication_slot('former_standby', true)")
	a.start().refuses("postmaster.pid")
	stop()
	a.start("--priority=0").refuses("needs a --priority above 0")
	a.start().refuses("unlogged tables")
	a.start("-c", "wal_level=minimal").refuses("wal_level")
	a.start("--empty-unlogged", "--superuser=unknown").refuses("check --superuser")
	a.start().is("/primary")
	other.start().refuses("belongs to another database")
	const hint = "SELECT pg_drop_replication_slot('former_standby')"
	a.lists(hint)
	a.sql(hint)
	a.exports("warnings.* 1") // of the unlogged table

	name := a.sql("SHOW synchronous_standby_names")
	_, _ = rig.Run(d.ctx, "pg_receivewal", "--no-loop", "-D", other.data, "-d", pgrig.URL(a.addr)+"&application_name="+name)
	a.awaitLog("has used the name of the synchronous standby")
}
