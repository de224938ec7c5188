package backup

import (
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

const (
	createCounted = "CREATE TABLE s (id serial PRIMARY KEY, n int)"
	placeholder   = "INSERT INTO s VALUES (2147483647)"
	drawTen       = "INSERT INTO s (n) SELECT generate_series(1, 10)" // the first draw reserves no more than it needs
)

// wantNext restores a copy of the table s, and compares its next number.
func (n *node) wantNext(want, source string, flags ...string) {
	n.t.Helper()
	n.restore(append([]string{source, "--stream", "s", "--as", "x"}, flags...)...)
	n.want("SELECT nextval('x_id_seq')", want)
	n.exec("DROP TABLE x")
}

// A restore must trust a counter exactly if that fits the restored rows.
func TestRestoredCounter(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	backUpDuring := func(statement string) string { // after the run has read the catalog and the stream a
		dir := t.TempDir()
		n.backupOverrunning(dir, func() { n.exec(statement) })
		return dir
	}
	n.exec("CREATE TABLE a (n int)", "INSERT INTO a VALUES (1)", createCounted, placeholder)
	dir := backUpDuring(drawTen)
	n.wantNext("11", dir)
	n.wantNext("11", dir, "--erase", "n", "--erase-entry", "2")

	n.exec("SELECT setval('s_id_seq', 100)", drawTen, "INSERT INTO s VALUES (5000)")
	between := now()
	n.backup(dir)
	n.wantNext(n.query("SELECT (counter::json->>'Counted')::int + 1 FROM walle.backup_counters"), dir, "--until", between)

	// An earlier state has rows from before the counter was set back.
	n.exec("DROP TABLE s", createCounted)
	n.backup(dir)
	n.exec(drawTen, "INSERT INTO s VALUES (500)")
	between = now()
	n.exec("SELECT setval('s_id_seq', 3)")
	n.backup(dir)
	n.wantNext("4", dir)
	n.wantNext("11", dir, "--until", between)
	n.wantNext("11", dir, "--until", "10")

	// A setval during the run leaves a doubt, which outlasts a restore and another backup.
	dir = backUpDuring("SELECT setval('s_id_seq', 2)")
	n.exec("DROP TABLE s")
	n.restore(dir, "--stream", "s")
	n.backup(dir)
	n.wantNext("501", dir)
}

// The archive must keep a counter, also in the first record of a restored table.
func TestArchivedCounter_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n, archived := startArchiving(t)
	n.exec(createCounted, placeholder, drawTen, "ALTER TABLE s SET (local_retention = '1s')")
	n.awaitEvicted()
	n.stop()
	for range 2 {
		next, own := startArchiving(t)
		next.restore(archived)
		next.wantNext("11", archived)
		next.stop()
		archived = own
	}
}
