//go:build linux

package postgres_test

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/walle-log/walle/failover/roster"
	"github.com/walle-log/walle/tools/longtest"
)

// restores restores a copy, and starts it with plain PostgreSQL. It returns the command's output.
func (d database) restores(want string, flags ...string) string {
	d.Helper()
	m := d.machine("copy")
	d.must(os.RemoveAll(m.data))
	out := d.does("restore", append(flags, "--data", m.data)...)
	m.appendTo("pg_hba.conf", "host all all 127.0.0.0/8 md5")
	defer m.plain()()
	m.shows(values, want)
	return out
}

// hasBackups returns the earliest time that walle postgres backups lists.
func (d database) hasBackups(want int) string {
	d.Helper()
	lines := strings.Split(strings.TrimSpace(d.does("backups")), "\n")
	d.must(expect(len(lines) == 1+want, fmt.Sprint(lines)))
	return strings.Fields(lines[1])[0]
}

// A backup that fails must leave nothing in WALLE, and old backups must expire at a claim.
// With Debian's layout, a restore must still start.
func TestBackups_Slow(t *testing.T) {
	longtest.Slow(t)
	const stored = "SELECT count(*) FROM $s_backups"
	d := newDatabase(t)
	a := d.filled("a")
	outside := "--set=hba_file=" + a.data + ".hba"
	d.must(os.Rename(a.data+"/pg_hba.conf", a.data+".hba"))
	damaged := a.data + "/base/1/99999" // a page with a wrong checksum
	damage := func() { d.must(rig.WriteFile(damaged, append(make([]byte, 8), strings.Repeat("x", 8184)...))) }
	damage()
	a.start(outside).awaitLog("commits wait for the first base backup: take")
	a.await(func(context.Context) error { return expect(d.admin(stored) == "0", "a failed backup stays") })
	d.must(os.Remove(damaged))
	a.listed(roster.Primary).sql(create)
	a.exports(`backup_age_seconds.* [0-9.e-]+`)

	before := d.admin(stored)
	damage()
	d.declines("checksum", "backup")
	d.must(expect(d.admin(stored) == before, "a failed backup stays"))
	d.must(os.Remove(damaged))
	d.does("backup")
	d.hasBackups(2)
	a.sql("INSERT INTO t VALUES (2)")
	a.stop()
	a.start(outside, "--keep=0").is("/primary")
	out := d.restores("1", "--until", d.hasBackups(1))
	d.must(expect(strings.Contains(out, "the backup lacks pg_hba.conf"), out))
}

// A standby with a shorter --keep must delete nothing when it takes over, until the former primary has that value too.
func TestShorterKeep_Slow(t *testing.T) {
	longtest.Slow(t)
	d := newDatabase(t)
	a := d.primary()
	b := d.standby("b", "--keep=0")
	a.stop()
	b.listed(roster.Primary).lists("until a server with --name=" + a.name + " runs with less")
	d.does("backup")
	d.hasBackups(2)
	a.start("--keep=0").listed(roster.Standby)
	d.does("backup")
	d.hasBackups(1)
}
