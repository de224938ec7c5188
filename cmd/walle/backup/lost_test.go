package backup

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

// wantReadable compares the entries of a stream, whose k is their id, with a text that has a dash for each abandoned one.
func (n *node) wantReadable(stream, want string) {
	n.t.Helper()
	got := ""
	for id := range strings.SplitSeq(n.query("SELECT generate_series(first_entry_id, tail_entry_id) FROM walle.streams WHERE name = "+literal(stream)), ", ") {
		k := "-"
		err := n.conn.QueryRow(n.t.Context(), "SELECT k::text FROM "+stream+" WHERE entry_id = "+id).Scan(&k)
		if (err == nil && k != id) || (err != nil && !strings.Contains(err.Error(), "abandoned")) {
			n.t.Fatalf("entry %s of %s has %s: %v", id, stream, k, err)
		}
		got += k
	}
	if got != want {
		n.t.Fatalf("%s has the entries %s, want %s", stream, got, want)
	}
}

// removeFile removes the i-th file that matches a pattern.
func removeFile(t *testing.T, pattern string, i int) {
	names, _ := filepath.Glob(pattern)
	if err := os.Remove(names[i]); err != nil {
		t.Fatal(err)
	}
}

// Backups must go on behind abandoned entries, and keep those that they have. A restore must bring back all that was saved.
func TestAbandonedEntries_Slow(t *testing.T) {
	t.Parallel()
	n, archived := startArchiving(t)
	none, part, all, copies := t.TempDir(), t.TempDir(), t.TempDir(), 0
	restores := func(want string, from ...string) (name string) {
		t.Helper()
		copies++
		name = fmt.Sprint("copy", copies)
		args := append(from, "--stream", "s", "--as", name)
		n.restore(args...)
		n.wantReadable(name, want)
		wantSays(t, n.restore(args...), "is there already")
		wantIntact(t, from[0])
		return name
	}
	backUp := func() {
		for _, dir := range []string{none, part, all} {
			n.backup(dir, "--prune")
		}
	}
	n.exec("CREATE STREAM s (k int) WITH (writers = 'any', key = 'k', local_retention = '1ms')", "INSERT INTO s VALUES (1), (2)")
	n.awaitEvicted()
	n.exec("ALTER STREAM s SET (local_retention = '1d')", "INSERT INTO s VALUES (3), (4)")
	n.backup(part)
	n.backup(all)
	within := now()
	n.exec("INSERT INTO s VALUES (5), (6)", "ALTER STREAM s SET (local_retention = '1ms')")
	n.backup(all)
	n.awaitEvicted()
	removeFile(t, archived+"/*/entries/*/*", 1)
	_, err := n.conn.Exec(t.Context(), "ALTER STREAM s ABANDON ENTRIES 4 TO 5")
	_, hinted, _ := strings.Cut(err.(*pgconn.PgError).Hint, "run ")
	n.exec(strings.TrimSuffix(hinted, "."))
	wantSays(t, n.backup(none), "3 to 6 are abandoned")
	atEnd := restores("12----", none)
	n.want("INSERT INTO "+atEnd+" VALUES (7) RETURNING entry_id", "7")

	n.exec("INSERT INTO s VALUES (7)")
	n.awaitEvicted()
	backUp()
	blind := restores("12----7", archived)
	restores("12----7", none)
	restores("1234--7", part)
	restores("1234567", all)
	restores("12", none, "--until", within)
	restores("12----", archived, "--until", "6")
	restores("--7", none, "--from", "5")
	wantSays(t, n.fails(RestoreCommand(), none, "--stream", "s", "--as", "x", "--to-archive=false"), "--until 2 or --from 7")

	n.exec("SET strict = on")
	n.refuses("INSERT INTO s (k, version) VALUES (3, 1)", "23505")
	n.refuses("INSERT INTO "+blind+" (k, version) VALUES (3, 1)", "WA003")
	n.want("INSERT INTO "+blind+" VALUES (3), (7) RETURNING version", "5, 2")
	n.want("SELECT entry_id FROM "+blind+" WHERE k = 3 AND version >= 5", "8")
	n.refuses("SELECT entry_id FROM "+blind+" WHERE k = 3 AND version >= 4", dataCorrupted)
	n.hinted("INSERT INTO "+blind+" (k, version) VALUES (9, 1)", "never issued")
	n.exec("SET strict = off")

	removeFile(t, all+"/streams/"+n.query("SELECT stream_id FROM walle.streams WHERE name = 's'")+"-*/*", 0)
	n.backup(all)
	restores("12--567", all)

	n.exec("TRIM STREAM s TO 4")
	_, err = n.conn.Exec(t.Context(), "SELECT k FROM s")
	wantSays(t, err.(*pgconn.PgError).Hint, "Read from entry_id 7 on. ")
	none = t.TempDir()
	backUp()
	restores("---7", none)
	restores("4--7", part)
	restores("-567", all)
}
