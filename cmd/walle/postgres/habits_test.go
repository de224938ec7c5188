//go:build linux

package postgres_test

import (
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/walle-log/walle/failover/roster"
	"github.com/walle-log/walle/tools/longtest"
)

const started = "SELECT pg_postmaster_start_time()"

// A DBA's routine must not restart the primary. A standby whose replay stands still meanwhile must not pass for a healthy
// one, and must keep its directory.
func TestHabits_Slow(t *testing.T) {
	longtest.Slow(t)
	d := newDatabase(t)
	a := d.primary()
	b := d.standby("b")
	since := a.sql(started)
	b.sql("SELECT pg_wal_replay_pause()")

	a.shows("SELECT count(*) FROM pg_stat_activity WHERE state = 'active' AND pid <> pg_backend_pid()", "0")
	a.sql("SELECT pg_cancel_backend(pid) FROM pg_stat_replication", "INSERT INTO t VALUES (2)",
		"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE pid <> pg_backend_pid() AND usename IS NOT NULL",
		"INSERT INTO t VALUES (3)")

	a.appendTo("postgresql.conf", "hot_standby_feedback = on")
	a.appendTo("pg_hba.conf", "host all guest all reject")
	a.sql("ALTER SYSTEM SET work_mem = '7MB'")
	d.must(a.Signal(syscall.SIGHUP))
	a.shows("SHOW work_mem", "7MB")
	a.awaitLog("hot_standby_feedback has no effect")
	a.lists("differs from that of " + a.name + " in hot_standby_feedback, pg_hba.conf, work_mem")

	lock := a.session("BEGIN; LOCK pg_authid, pg_proc, pg_class") // for longer than the lease
	b.listed(roster.Stalled).exports(`role{role="stalled".* 1`)
	d.must(lock.Exec(d.ctx, "COMMIT").Close())
	d.declines("it is stalled", "switch", "--to", b.name)
	b.sql("SELECT pg_wal_replay_resume()")
	b.is("/replica").shows(values, "1,2,3")
	b.hasAside(0)
	a.shows(started, since)
}

// A restart and a pause must keep the primary and its slots, and a pause must end without it. Its slots must not outlast
// another primary unless PostgreSQL checks them. A switch must not wait for the archiver.
func TestMaintenance_Slow(t *testing.T) {
	longtest.Slow(t)
	const slots = "SELECT count(*) FROM pg_replication_slots WHERE slot_type = 'logical'"
	const logical = "--set=wal_level=logical"
	d := newDatabase(t)
	a := d.primary(logical)
	b := d.standby("b", logical, "--priority=2", "-c", "archive_mode=on", "-c", "archive_command=sleep 600")
	since := a.sql("SELECT pg_create_logical_replication_slot('warehouse', 'pgoutput')", started)
	d.does("restart")
	d.must(expect(a.sql(started) != since, "the primary has not restarted"))
	since = b.sql(started)
	d.does("restart", "--name", b.name)
	d.must(expect(b.sql(started) != since, "the standby has not restarted"))

	d.does("pause")
	b.exports("paused.* 1")
	a.crash()
	a.start(logical).is("/primary").shows(slots, "1")
	a.stop()
	b.lists("failovers are paused")
	d.must(expect(!strings.Contains(b.log(), "role=promoting"), "the standby has taken over"))
	d.does("resume")
	b.listed(roster.Primary).sql("INSERT INTO t VALUES (2)")
	d.does("backup")

	a.start(logical).listed(roster.Standby)
	a.shows(slots, a.sql("SELECT (current_setting('server_version_num')::int >= 160000)::int"))
	archiver, err := strconv.Atoi(b.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'archiver'"))
	d.must(err)
	d.does("switch")
	a.sql("INSERT INTO t VALUES (3)")
	d.must(syscall.Kill(archiver, 0))
	a.appendTo("pg_hba.conf", "nonsense")
	d.declines("pg_hba.conf would keep PostgreSQL from starting", "restart")
}

// No command may empty unlogged tables unasked. A subscription must wait for the stream, and must not run in a restored
// copy. Nor must the archiver.
func TestHiddenLosses_Slow(t *testing.T) {
	longtest.Slow(t)
	d := newDatabase(t)
	a := d.primary()
	b := d.standby("b")
	a.sql("CREATE UNLOGGED TABLE cache AS SELECT 7 AS n")
	d.declines("--empty-unlogged", "restart")
	d.declines("--empty-unlogged", "switch")
	a.shows("TABLE cache", "7")
	d.does("restart", "--name", b.name)
	d.does("restart", "--empty-unlogged")
	a.shows("SELECT count(*) FROM cache", "0")

	const subscription = "SELECT subsynccommit || ' ' || subenabled FROM pg_subscription"
	a.sql("CREATE SUBSCRIPTION feed CONNECTION 'host=127.0.0.1 port=1 password=x' PUBLICATION p WITH (connect = false)",
		"ALTER SUBSCRIPTION feed ENABLE", "ALTER SYSTEM SET archive_mode = on")
	a.shows(subscription, "on true")
	a.sql("ALTER DATABASE template1 IS_TEMPLATE false", "DROP DATABASE template1") // a restore must not need it
	d.does("backup")
	restored := d.machine("copy")
	d.does("restore", "--data", restored.data)
	defer restored.plain()()
	restored.shows(subscription, "on false")
	restored.shows("SHOW archive_mode", "off")
}
