//go:build linux

package postgres_test

import (
	"context"
	"os"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/cmd/walle/postgres/roster"
	"github.com/walle-log/walle/tools/longtest"
	"github.com/walle-log/walle/tools/rig/pgrig"
)

// A standby admits no session if it starts inside a transaction with more than 64 subtransactions. It must be promoted
// all the same, whether it is the former primary, a clone or a restore.
func TestSubtransactions(t *testing.T) {
	longtest.Only(t)
	d := newDatabase(t)
	overflow := func(m *machine) {
		conn, err := pgconn.Connect(d.ctx, pgrig.URL(m.addr))
		d.must(err)
		t.Cleanup(func() { _ = conn.Close(d.ctx) })
		d.must(conn.Exec(d.ctx, `BEGIN; DO $$ BEGIN FOR i IN 1..100 LOOP
			BEGIN INSERT INTO t VALUES (0); EXCEPTION WHEN unique_violation THEN END; END LOOP; END $$`).Close())
	}
	a := d.machine("a").start().is("/primary")
	a.sql(create)
	overflow(a)
	a.sql("CHECKPOINT", "INSERT INTO t VALUES (2)")
	a.crash()
	a.start().is("/primary").shows(values, "1,2")

	overflow(a)
	d.must(os.Truncate(a.data+".log", 0))
	d.admin("TRIM STREAM $s_backups TO (SELECT max(entry_id) FROM $s_backups)")
	a.awaitLog("took a base backup")
	a.sql("INSERT INTO t VALUES (3)")
	_, err := d.walle("restore", "--data", d.machine("copy").data, "--superuser", "postgres")
	d.must(err)
	b := d.machine("b").start()
	b.awaitLog("role=standby")
	b.listed(roster.Starting)
	a.crash()
	b.is("/primary").shows(values, "1,2,3")
}

// Settings that are harmless on a plain primary must not prevent a base backup or a failover.
func TestUserSettings(t *testing.T) {
	longtest.Only(t)
	for name, statement := range map[string]string{
		"isolation": "ALTER DATABASE postgres SET default_transaction_isolation = serializable",
		"target":    "ALTER SYSTEM SET recovery_target_time = '2020-01-01 00:00:00+00'",
	} {
		t.Run(name, func(t *testing.T) {
			a := newDatabase(t).machine("a").start().is("/primary")
			a.sql(statement, create)
			a.crash()
			a.start().is("/primary").shows(values, "1")
		})
	}
	t.Run("archive", func(t *testing.T) {
		newDatabase(t).machine("a").start("-c", "archive_mode=on", "-c", "archive_command=false").is("/primary").sql(create)
	})
}

// No standby can replay past a change to wal_level = minimal, so that must never get into the stream.
func TestMinimalWAL(t *testing.T) {
	longtest.Only(t)
	d := newDatabase(t)
	a := d.machine("a").start().is("/primary")
	a.sql(create, "ALTER SYSTEM SET wal_level = minimal", "ALTER SYSTEM SET max_wal_senders = 0")
	a.stop()
	a.start().refuses("wal_level")
	d.must(os.Truncate(a.data+"/postgresql.auto.conf", 0))
	a.start().is("/primary").sql("INSERT INTO t VALUES (2)")
	d.machine("b").start().shows(values, "1,2")
}

// After a change of the superuser's password, a running standby must take over, and an older backup must be usable.
func TestNewPassword(t *testing.T) {
	longtest.Only(t)
	d := newDatabase(t)
	file := rig.Path(d.stream + "password")
	login := []string{"--superuser=keeper", "--password-file", file}
	a := d.machine("a").start().is("/primary")
	a.sql(create, "CREATE TABLE filler AS SELECT generate_series(1, 500000)", "CREATE USER keeper SUPERUSER PASSWORD 'old'")
	d.must(rig.WriteFile(file, []byte("wrong")))
	d.machine("c").start(login...).refuses("check --superuser")
	d.must(rig.WriteFile(file, []byte("old")))
	b := d.machine("b").start(login...).is("/replica")

	a.sql("ALTER ROLE keeper PASSWORD 'new'")
	d.must(rig.WriteFile(file, []byte("new")))
	a.crash()
	b.is("/primary").shows(values, "1")
}

// A server that dies in the first promotion has neither a primary to rewind from nor a backup to clone.
func TestDeathInFirstPromotion(t *testing.T) {
	longtest.Only(t)
	d := newDatabase(t)
	a := d.machine("a").start("-c", "recovery_end_command=echo promoted >&2; sleep 100")
	a.awaitLog("promoted\n")
	a.crash()
	a.start().is("/primary").sql(create)
	d.machine("b").start().shows(values, "1")
}

// A smart shutdown admits no one, and waits for all sessions, including the supervisor's. It must not last forever.
func TestSmartShutdown(t *testing.T) {
	longtest.Only(t)
	a := newDatabase(t).machine("a").start().is("/primary")
	a.sql(create)
	pgrig.FamilyOf(a.PID()).Server()[:1].Signal(syscall.SIGTERM)
	a.awaitLog("received smart shutdown request")
	a.shows(values, "1")
}

// pg_ctl restart starts a standby that nothing feeds or promotes. The supervisor must replace it.
func TestRestartByHand(t *testing.T) {
	longtest.Only(t)
	d := newDatabase(t)
	a := d.machine("a").start().is("/primary")
	a.sql(create)
	a.stop()
	t.Cleanup(func() { _, _ = rig.Run(context.Background(), "pg_ctl", "stop", "-m", "immediate", "-D", a.data) })
	_, err := rig.Run(d.ctx, "pg_ctl", "restart", "-D", a.data, "-l", a.data+".own")
	d.must(err)
	a.start().is("/primary").shows(values, "1")
}
