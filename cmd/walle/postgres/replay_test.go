//go:build linux

package postgres_test

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/walle-log/walle/cmd/walle/postgres/roster"
	"github.com/walle-log/walle/tools/longtest"
	"github.com/walle-log/walle/tools/rig/pgrig"
)

// forked returns a former primary with an abandoned commit, and a primary that has recycled the segment of the fork.
func (d database) forked() (former, primary *machine) {
	former = d.machine("a").start().is("/primary")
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

// A rewound server must not replay its abandoned WAL, although pg_rewind leaves that as the only copy of its segment.
func TestRewindAfterRecycling(t *testing.T) {
	longtest.Only(t)
	a, _ := newDatabase(t).forked()
	a.start().shows(values, "1,3")
	a.hasAside(0)
}

// A server that rejects the stream's WAL must be cloned again, but only once for each base backup. Here it has replayed
// its abandoned WAL, after a pg_rewind by hand.
func TestRejectedWAL(t *testing.T) {
	longtest.Only(t)
	d := newDatabase(t)
	a, b := d.forked()
	d.must(os.Remove(filepath.Join(a.data, "standby.signal")))
	_, err := rig.Run(d.ctx, "postgres", "--single", "-D", a.data, "-c", "wal_keep_size=1GB", "template1")
	d.must(err)
	_, err = rig.Run(d.ctx, "pg_rewind", "--target-pgdata", a.data, "--source-server", pgrig.URL(b.addr))
	d.must(err)
	_, err = rig.Run(d.ctx, "/bin/cp", "-a", a.data, a.data+".broken")
	d.must(err)
	a.start().shows(values, "1,3")
	a.awaitLog("rejects the stream's WAL")
	a.hasAside(1)

	a.stop()
	d.must(os.RemoveAll(a.data))
	d.must(os.Rename(a.data+".broken", a.data))
	a.start().listed(roster.Stalled)
	a.awaitLog("after the next base backup")
	a.hasAside(1)
	b.stop()
	b.start("--backup-every=5s").is("/primary")
	a.shows(values, "1,3")
	a.hasAside(2)
}

// A standby whose replay stands still must not pass for a healthy one, and must keep its directory.
func TestPausedReplay(t *testing.T) {
	longtest.Only(t)
	d := newDatabase(t)
	a := d.machine("a").start().is("/primary")
	b := d.machine("b").start().is("/replica")
	b.sql("SELECT pg_wal_replay_pause()")
	a.sql(create)
	b.listed(roster.Stalled)
	out, _ := d.walle("switch", "--to", b.name)
	d.must(expect(strings.Contains(out, "it is stalled"), out))
	b.sql("SELECT pg_wal_replay_resume()")
	b.is("/replica").shows(values, "1")
	b.hasAside(0)
}

// A primary's WAL may end inside a record, at the end of a segment. Neither it nor a standby may wait for the next
// segment, which an idle successor never reaches.
func TestHalfRecord(t *testing.T) {
	longtest.Only(t)
	d := newDatabase(t)
	a := d.machine("a").start().is("/primary")
	a.sql(create)
	b, c := d.machine("b").start().is("/replica"), d.machine("c").start().is("/replica")
	// The record's last page is flushed only with a commit or another record, which the background writer could add.
	writer, err := strconv.Atoi(a.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'background writer'"))
	d.must(err)
	pgrig.Family{writer}.Signal(syscall.SIGSTOP)
	end := a.sql("SELECT pg_switch_wal()", // the message is a little longer than what a segment holds
		"BEGIN; SELECT pg_logical_emit_message(false, '', repeat('x', 2048 * (8192 - 24) + 1000))")
	for _, standby := range []*machine{b, c} {
		standby.shows("SELECT pg_last_wal_receive_lsn() + 8192 > '"+end+"'", "t")
	}
	a.crash()
	b.await(func(ctx context.Context) error {
		_, err := query(ctx, pgrig.URL(b.addr, c.addr), "CREATE TABLE IF NOT EXISTS later ()")
		return err
	})
	for _, m := range []*machine{a.start(), b, c} {
		m.shows("SELECT count(*) FROM later", "0")
		m.hasAside(0)
	}
}
