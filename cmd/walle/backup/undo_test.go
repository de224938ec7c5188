package backup

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/walle-log/walle/archive/place"
)

// recordFiles returns the paths of a backup's records, the oldest first.
func recordFiles(t *testing.T, dir string) []string {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, recordsPrefix+"*"))
	if err != nil {
		t.Fatal(err)
	}
	return names
}

// TestUndoDrop fails if a restore is silent about the rows that a dropped table has lost, or about an earlier table of
// the name, or if its hint does not bring that back. A damaged record that it does not need must not stop it.
func TestUndoDrop(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t), t.TempDir()
	before := now()
	const create = "CREATE TABLE orders (item text)"
	n.exec(create, "INSERT INTO orders VALUES ('saved')")
	n.backup(dir)
	n.exec("INSERT INTO orders VALUES ('lost')", "DROP TABLE orders")
	n.backup(dir)
	n.backup(dir)
	if err := os.WriteFile(recordFiles(t, dir)[1], []byte("rot"), 0o600); err != nil {
		t.Fatal(err)
	}
	wantSays(t, n.restore(dir, "--stream", "orders", "--as", "first"), "WARNING", "entries after 1", "Rows from after 20",
		"the record of the next backup is damaged")
	wantSays(t, n.fails(RestoreCommand(), dir, "--stream", "orders", "--until", before), "before its creation")

	n.exec(create, "INSERT INTO orders VALUES ('new')")
	n.backup(dir)
	out := n.restore(dir, "--stream", "orders")
	wantSays(t, out, "WARNING", "an earlier stream of that name")
	n.restore(dir, "--stream", "orders", "--as", "former", "--until", regexp.MustCompile(`NAME --until (\S+)`).FindStringSubmatch(out)[1])
	n.want("SELECT item FROM former", "saved")
}

// TestNamesakesAreSoughtOnce fails if the search reads the older records for each --stream, or misses a warning.
func TestNamesakesAreSoughtOnce(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t), t.TempDir()
	n.exec("CREATE TABLE a (n int)", "CREATE TABLE b (n int)")
	n.backup(dir)
	n.exec("DROP TABLE a", "DROP TABLE b", "CREATE TABLE a (n int)", "CREATE TABLE b (n int)", "CREATE TABLE c (n int)")
	n.backup(dir)
	var reads atomic.Int32
	h, err := openHistory(t.Context(), watched{place.Directory(dir), func(operation, name string) error {
		if operation == "get" && strings.HasPrefix(name, recordsPrefix+"00000001") {
			reads.Add(1)
		}
		return nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	warnings := ""
	p := &planner{history: h, selection: selection{streams: []string{"a", "b", "c"}},
		warn: func(w string) { warnings += w }}
	var jobs []*job
	newest, err := h.newest(t.Context(), p.warn)
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range newest.Streams {
		jobs = append(jobs, &job{stream: s, as: s.Name})
	}
	if _, err := p.choose(t.Context(), jobs); err != nil {
		t.Fatal(err)
	}
	wantSays(t, warnings, `"a"`, `"b"`)
	if strings.Contains(warnings, `"c"`) || reads.Load() != 1 {
		t.Errorf("the first record is read %d times, and the warnings are %s", reads.Load(), warnings)
	}
}

// TestNewestRecordIsLost fails if its loss goes unnoticed, or if its damage makes the streams look dropped.
func TestNewestRecordIsLost(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t), t.TempDir()
	n.fill("s", 1)
	n.backup(dir)
	n.backup(dir)
	newest := recordFiles(t, dir)[1]
	if err := os.WriteFile(newest, []byte("rot"), 0o600); err != nil {
		t.Fatal(err)
	}
	if out := n.restore(dir, "--list"); strings.Contains(out, "dropped") {
		t.Error(out)
	}
	if err := os.Remove(newest); err != nil {
		t.Fatal(err)
	}
	wantSays(t, fmt.Sprint(verify(t, dir)), "newest backup", "is missing")
	_, until, _ := strings.Cut(n.fails(RestoreCommand(), dir, "--stream", "s", "--as", "copy"), "before it with --until ")
	n.restore(dir, "--stream", "s", "--as", "copy", "--until", strings.TrimSpace(until))
	n.backup(dir)
	wantIntact(t, dir)
}

// TestFurtherKeyAcrossTrim fails if a table is restored with a key twice, after a trim during the backup has freed it.
func TestFurtherKeyAcrossTrim(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t), t.TempDir()
	n.fill("first", 1)
	n.exec("CREATE TABLE t (a text, b int, PRIMARY KEY (a, b)) WITH (expiring_keys = true)",
		"INSERT INTO t SELECT 'a', generate_series(1, 4)")
	n.backup(dir)
	n.fill("first", 1)
	trim := func() { n.exec("TRIM STREAM t TO 3", "INSERT INTO t VALUES ('a', 2)") }
	n.backupOverrunning(dir, trim)
	n.restore(dir, "--stream", "t", "--as", "copy")
	n.want("SELECT entry_id, b FROM copy", "3 3, 4 4, 5 2")
}

// TestExistingRoles fails if a restore silently leaves out a membership, or if the settings of its role disturb it.
func TestExistingRoles(t *testing.T) {
	t.Parallel()
	old, n, dir := startNode(t), startNode(t), t.TempDir()
	for _, each := range []*node{old, n} {
		each.exec("CREATE ROLE writers", "CREATE ROLE shop", "ALTER ROLE walle SET client_encoding = 'LATIN1'", "ALTER ROLE walle SET strict = on")
	}
	old.exec("GRANT writers TO shop WITH ADMIN OPTION",
		`CREATE STREAM "café" (k text) WITH (writers = 'any', key = 'k', expiring_keys, retention = '1d')`, `CREATE CONSUMER c ON "café" WITH (hold = true)`)
	old.backup(dir)
	const grant = "GRANT writers TO shop WITH ADMIN OPTION"
	wantSays(t, n.restore(dir), grant)
	n.want("SELECT name, retention_ms FROM walle.streams", "café 86400000")
	n.exec(grant)
	if out := n.restore(dir); strings.Contains(out, "GRANT") {
		t.Error(out)
	}
}

// TestErasureKeepsIndexNames fails if the indexes of an erased table keep the numbers that they got beside the original.
func TestErasureKeepsIndexNames(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t), t.TempDir()
	n.exec("CREATE TABLE t (id int PRIMARY KEY, secret text, a int, b int, UNIQUE (a, b))", "INSERT INTO t VALUES (1, 'x', 1, 1)",
		`CREATE INDEX "By" ON t (a)`, `CREATE INDEX "By1" ON t (b, a) WHERE b > 0`)
	const indexes = "SELECT indexdef FROM pg_indexes WHERE tablename = 't' ORDER BY 1"
	before := n.query(indexes)
	n.backup(dir)
	wantSays(t, n.restore(dir, "--stream", "t", "--as", "copy"), `index "By" is called "By2"`)
	n.exec("DROP TABLE copy")
	erase := []string{dir, "--stream", "t", "--erase", "secret", "--erase-key", "1"}
	n.restore(append(erase, "--as", "t_new")...)
	n.exec("DROP TABLE t", "ALTER TABLE t_new RENAME TO t")
	n.restore(erase...)
	n.want(indexes, before)
}

// TestBucketWithoutScheme fails if a backup that is meant for a store silently stays on this machine.
func TestBucketWithoutScheme(t *testing.T) {
	for _, c := range []struct{ name, endpoint, want string }{
		{"backups/walle", "http://127.0.0.1:9", "refused"}, {"s3:/backups", "", "refused"}, {"S3:backups", "", "refused"},
		{"/mnt/backups", "http://127.0.0.1:9", "refused"}, {"./backups", "http://127.0.0.1:9", "refused"},
		{"backups", "", ""}, {"./s3:backups", "", ""}, {"s3://backups", "http://127.0.0.1:9", ""},
	} {
		got := ""
		if checkDestination(c.name, c.endpoint) != nil {
			got = "refused"
		}
		if got != c.want {
			t.Errorf("%+v: %q", c, got)
		}
	}
}
