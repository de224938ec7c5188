//go:build linux

package postgres_test

import (
	"context"
	"os"
	"syscall"
	"testing"

	"github.com/walle-log/walle/failover/roster"
	"github.com/walle-log/walle/tools/longtest"
)

// A standby admits no session if it starts inside a transaction with more than 64 subtransactions. It must be promoted
// all the same, whether it is the former primary, a clone or a restore.
func TestSubtransactions_Slow(t *testing.T) {
	longtest.Slow(t)
	d := newDatabase(t)
	const overflow = `BEGIN; DO $$ BEGIN FOR i IN 1..100 LOOP
		BEGIN INSERT INTO t VALUES (0); EXCEPTION WHEN unique_violation THEN END; END LOOP; END $$`
	a := d.primary()
	a.session(overflow)
	a.sql("CHECKPOINT", "INSERT INTO t VALUES (2)")
	a.crash()
	a.start().is("/primary").shows(values, "1,2")

	a.session(overflow)
	d.must(os.Truncate(a.data+".log", 0))
	d.admin("SET walle_client.service = '$s_backups'; TRIM STREAM $s_backups TO (SELECT max(entry_id) FROM $s_backups)")
	a.awaitLog("took a base backup")
	a.sql("INSERT INTO t VALUES (3)")
	d.does("restore", "--data", d.machine("copy").data)
	b := d.machine("b").start()
	b.awaitLog("role=standby")
	b.listed(roster.Starting)
	a.crash()
	b.is("/primary").shows(values, "1,2,3")
}

// Settings that are harmless on a plain primary must not prevent a failover. No standby can replay past a change to
// wal_level = minimal, so that must never get into the stream.
func TestUserSettings_Slow(t *testing.T) {
	longtest.Slow(t)
	d := newDatabase(t)
	d.changesLimits = true
	a := d.primary()
	a.sql("ALTER DATABASE postgres SET default_transaction_isolation = serializable",
		"ALTER SYSTEM SET recovery_target_time = '2020-01-01 00:00:00+00'")
	a.crash()
	a.start().listed(roster.Primary).sql("ALTER DATABASE postgres RESET ALL",
		"ALTER SYSTEM SET wal_level = minimal", "ALTER SYSTEM SET max_wal_senders = 0")
	d.declines("wal_level", "restart")
	a.stop()
	a.start().refuses("wal_level")
	d.must(os.Truncate(a.data+"/postgresql.auto.conf", 0))
	a.start().is("/primary").sql("INSERT INTO t VALUES (2)")
	d.machine("b").start().shows(values, "1,2")
}

// A smart shutdown waits for the supervisor's session, and must not last forever. pg_ctl restart and Debian's service
// start a standby that nothing feeds or promotes. The supervisor must replace that, and keep its commits.
func TestStoppedByHand_Slow(t *testing.T) {
	longtest.Slow(t)
	d := newDatabase(t)
	a := d.primary()
	a.postmaster().Signal(syscall.SIGTERM)
	a.awaitLog("received smart shutdown request")
	a.shows(values, "1")

	a.stop()
	t.Cleanup(func() { _, _ = rig.Run(context.Background(), "pg_ctl", "stop", "-m", "immediate", "-D", a.data) })
	d.run("pg_ctl", "restart", "-D", a.data, "-l", a.data+".own")
	a.start().is("/primary").crashAhead(2)
	a.plain()
	a.start().is("/primary").shows(values, "1,2")
}
