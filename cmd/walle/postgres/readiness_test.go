//go:build linux

package postgres_test

import (
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/walle-log/walle/failover/roster"
	"github.com/walle-log/walle/tools/longtest"
	"github.com/walle-log/walle/tools/rig/pgrig"
)

// A lost login must show before a failover, and a new password must need no restart. A backup that is older than the
// superuser must be usable. Neither a failover nor a restore may need the database postgres.
func TestLogin_Slow(t *testing.T) {
	longtest.Slow(t)
	d := newDatabase(t)
	file := rig.Path(d.stream + "password")
	login := []string{"--superuser=keeper", "--password-file", file}
	a := d.primary()
	a.sql("CREATE TABLE filler AS SELECT generate_series(1, 100000)", "CREATE USER keeper SUPERUSER PASSWORD 'old'")
	d.must(rig.WriteFile(file, []byte("old")))
	b := d.standby("b", login...)
	d.does("restart", "--name", b.name) // which has logged in for certain
	b.exports("ready.* 1")

	a.sql("ALTER ROLE keeper PASSWORD 'new'; INSERT INTO t VALUES (2)")
	b.shows(values, "1,2")
	d.declines("check --superuser", "switch")
	b.lists("no: the supervisor cannot connect to it")
	b.exports("ready.* 0")
	d.must(rig.WriteFile(file, []byte("new")))
	b.exports("ready.* 1")

	_, err := query(d.ctx, pgrig.URL(a.addr)+"&dbname=template1", "DROP DATABASE postgres WITH (FORCE)")
	d.must(err)
	a.crash()
	b.is("/primary").awaitLog("the database postgres is missing")
	_, err = query(d.ctx, pgrig.URL(b.addr)+"&dbname=template1", "CREATE DATABASE postgres STRATEGY file_copy")
	d.must(err)
	b.sql(create)
	d.restores("1", "--superuser=unknown")
}

// A standby with priority 0 must never lead, and one that is far behind must not hold the claim. If no one else can lead,
// neither a paused replay nor a catalog that the dead primary has locked may keep it from that.
func TestElection_Slow(t *testing.T) {
	longtest.Slow(t)
	d := newDatabase(t)
	a := d.primary()
	b, c := d.standby("b", "--priority=9"), d.standby("c", "--priority=0")
	d.declines("its priority is 0", "switch", "--to", c.name)

	replay, err := strconv.Atoi(b.sql("SELECT pg_wal_replay_pause()", "SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'"))
	d.must(err)
	b.shows("SELECT pg_get_wal_replay_pause_state()", "paused")
	pgrig.Family{replay}.Signal(syscall.SIGSTOP)
	defer pgrig.Family{replay}.Signal(syscall.SIGCONT)
	a.sql("SELECT pg_logical_emit_message(true, '', repeat('x', 1 << 20)) FROM generate_series(1, 33)")
	b.exports("ready.* 0")
	d.declines("it is far behind", "switch", "--to", b.name)
	a.crash()
	a.start().is("/primary")

	b.sql("SELECT pg_wal_replay_pause()")
	pgrig.Family{replay}.Signal(syscall.SIGCONT)
	writer := a.session("INSERT INTO t VALUES (2)")
	a.session("BEGIN; LOCK pg_authid")
	d.must(writer.Exec(d.ctx, "INSERT INTO t VALUES (3)").Close())
	a.crash()
	b.is("/primary").shows(values, "1,2,3")
	c.shows(values, "1,2,3")
	d.must(expect(!strings.Contains(c.log(), "role=promoting"), "a server with priority 0 was promoted"))
}

// Servers with one name must be reported, and no command may pick one of them by chance.
func TestEqualNames_Slow(t *testing.T) {
	longtest.Slow(t)
	const warning = "2 servers have the name"
	d := newDatabase(t)
	a := d.primary()
	b := d.machine("b").start("--name", a.name).is("/replica")
	b.lists(warning, a.addr, b.addr, "standby")
	for _, command := range []string{"switch", "restart", "pause"} {
		d.declines(warning, command)
	}
	b.stop()
	b.start().listed(roster.Standby)
	a.exports("warnings.* 0")
	d.does("pause")
}
