//go:build linux

package postgres_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

const altered = "PostgreSQL has run on it without walle postgres"

// choose runs one of the commands that a refusal offers, as it is printed.
func (d database) choose(refusal, use string) (string, error) {
	command := regexp.MustCompile("walle postgres resolve --use " + use + " .*").FindString(refusal)
	return rig.Run(d.ctx, "/bin/sh", "-c", rig.Walle+strings.TrimPrefix(command, "walle"))
}

// Commits that were made without the supervisor must be neither discarded nor trusted. Both commands that it offers must
// work, and neither may delete the other copy.
func TestPlainCommits_Slow(t *testing.T) {
	longtest.Slow(t)
	d := newDatabase(t)
	a := d.primary()
	a.stop()
	d.must(os.Rename(a.data+"/standby.signal", a.data+".signal"))
	d.run("/bin/sh", "-c", "echo 'INSERT INTO t VALUES (2)' | postgres --single -D "+a.data+" postgres")
	d.must(os.Rename(a.data+".signal", a.data+"/standby.signal"))
	a.start().refuses(altered)

	d.must(os.Remove(a.data + "/standby.signal"))
	stop := a.plain("-c", "wal_level=minimal", "-c", "max_wal_senders=0")
	a.start().refuses(altered)
	a.sql("CREATE TABLE goods AS SELECT generate_series(1, 100000)") // the server was left alone
	stop()
	a.plain()()

	b := d.machine("b").start().is("/primary")
	b.sql("INSERT INTO t VALUES (3)")
	refusal := a.start().refuses(altered)
	out, _ := d.choose(refusal, "directory")
	d.must(expect(strings.Contains(out, "the stream has a primary"), out))
	b.stop()
	out, err := d.choose(refusal, "directory")
	d.must(err)
	a.start().is("/primary").hasAside(0)

	_, err = d.choose(b.start().refuses("may have commits that the stream has lost"), "stream")
	d.must(err)
	b.start().shows(values, "1,2")
	b.shows("SELECT count(*) FROM goods", "100000")
	b.hasAside(1)

	d.stream = regexp.MustCompile(`\w+_old_\d+`).FindString(out)
	d.restores("1,3")
}

// A restored copy must be able to replace the database, but only on request.
func TestRestoreInPlace_Slow(t *testing.T) {
	longtest.Slow(t)
	d := newDatabase(t)
	a, b := d.primary(), d.machine("b")
	d.does("restore", "--data", b.data)
	a.sql("DROP TABLE t")
	a.stop()
	_, err := d.choose(b.start().refuses("resolve --use directory"), "directory")
	d.must(err)
	b.start().is("/primary").shows(values, "1")
}

// A clone must get the machine's present configuration, and not a copy that an abandoned replacement has left.
func TestDirectoryMovedBack_Slow(t *testing.T) {
	longtest.Slow(t)
	d := newDatabase(t)
	a := d.primary()
	a.stop()
	d.does("resolve", "--use", "stream", "--data", a.data)
	d.run("/bin/sh", "-c", `mv "$0".old-* "$0"`, a.data)
	a.start().is("/primary").appendTo("postgresql.conf", "work_mem = 7MB")
	a.stop()
	d.does("resolve", "--use", "stream", "--data", a.data)
	a.start().shows("SHOW work_mem", "7MB")
}

// Without the seal, the WAL must show a commit in single-user mode, even if standby.signal is back afterwards.
func TestSingleUser_Slow(t *testing.T) {
	longtest.Slow(t)
	d := newDatabase(t)
	a := d.primary()
	a.crashAhead(2)
	file := a.data + ".walle/member.json"
	sealed, err := os.ReadFile(file)
	d.must(err)
	const released, promoting, rewinding = `""`, `"open"`, `"open","Invalid":true`
	refusedAfter := func(sql string, seals ...string) {
		d.run("/bin/sh", "-ec", `cd "$0"; rm standby.signal; echo "$1" | postgres --single -D . postgres; touch standby.signal`, a.data, sql)
		for _, seal := range seals {
			d.must(rig.WriteFile(file, []byte(strings.Replace(string(sealed), `"sealed"`, seal, 1))))
			a.start().refuses(altered)
		}
	}
	refusedAfter("INSERT INTO t VALUES (3)", released, promoting, rewinding)
	refusedAfter("SELECT pg_switch_wal()", released, promoting) // that commit's segment is recycled
}
