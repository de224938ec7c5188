//go:build linux

package postgres_test

import (
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/walle-log/walle/failover/roster"
	"github.com/walle-log/walle/tools/longtest"
	"github.com/walle-log/walle/tools/rig/pgrig"
)

// forked returns a former primary with an abandoned commit, and a primary that has recycled the segment of the fork.
func (d database) forked() (former, primary *machine) {
	former = d.filled("a").start().is("/primary")
	former.sql(create, "CHECKPOINT")
	former.crashAhead(2)
	primary = d.machine("b").start().is("/primary")
	fork := primary.sql("SELECT pg_walfile_name(pg_current_wal_lsn())")
	for range 3 {
		primary.sql("SELECT pg_switch_wal()", "SELECT pg_logical_emit_message(true, '', '')", "CHECKPOINT")
	}
	primary.shows("SELECT count(*) FROM pg_ls_waldir() WHERE name = '"+fork+"'", "0")
	primary.sql("INSERT INTO t VALUES (3)")
	return former, primary
}

// A rewound server must not replay its abandoned WAL, although pg_rewind leaves that as the only copy of its segment. After
// a pg_rewind by hand it does, and then rejects the stream's WAL. It must be cloned again, but only once for each base backup.
func TestRejectedWAL_Slow(t *testing.T) {
	longtest.Slow(t)
	d := newDatabase(t)
	a, b := d.forked()
	broken := a.data + ".broken"
	d.run("/bin/cp", "-a", a.data, broken)
	a.start().shows(values, "1,3")
	a.hasAside(0)

	d.must(os.Remove(filepath.Join(broken, "standby.signal")))
	d.run("postgres", "--single", "-D", broken, "-c", "wal_keep_size=1GB", "template1")
	d.run("pg_rewind", "--no-sync", "--target-pgdata", broken, "--source-server", pgrig.URL(b.addr))
	startBroken := func() *machine {
		a.stop()
		d.must(os.RemoveAll(a.data))
		d.run("/bin/cp", "-a", broken, a.data)
		return a.start()
	}
	startBroken()
	a.awaitLog("rejects the stream's WAL")
	a.shows(values, "1,3")
	a.hasAside(1)

	startBroken().listed(roster.Stalled)
	a.awaitLog("after the next base backup")
	a.hasAside(1)
	d.does("backup")
	a.shows(values, "1,3")
	a.hasAside(2)
}

// A primary's WAL may end inside a record, at the end of a segment. Neither it nor a standby may wait for the next
// segment, which an idle successor never reaches. The higher priority must win, although the other has waited longer.
func TestHalfRecord_Slow(t *testing.T) {
	longtest.Slow(t)
	d := newDatabase(t)
	a := d.primary()
	b, c := d.standby("b"), d.standby("c", "--priority=2")
	// The record's last page is flushed only with a commit or another record, which the background writer could add.
	writer, err := strconv.Atoi(a.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'background writer'"))
	d.must(err)
	pgrig.Family{writer}.Signal(syscall.SIGSTOP)
	end := a.sql("SELECT pg_switch_wal()", // the message is a little longer than what a segment holds
		"BEGIN; SELECT pg_logical_emit_message(false, '', repeat('x', 128 * (8192 - 24) + 1000))")
	for _, standby := range []*machine{b, c} {
		standby.shows("SELECT pg_last_wal_receive_lsn() + 8192 > '"+end+"'", "t")
	}
	a.crash()
	c.is("/primary").sql("CREATE TABLE later ()")
	for _, m := range []*machine{a.start(), b, c} {
		m.shows("SELECT count(*) FROM later", "0")
		m.hasAside(0)
	}
}
