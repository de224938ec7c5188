package backup

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/tools/longtest"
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
	longtest.Slow(t)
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
			n.backup(dir, "--prune", "--keep=0")
		}
	}
	n.exec("CREATE STREAM s (k int) WITH (writers = 'any', key = 'k', expiring_keys, local_retention = '1ms')", "INSERT INTO s VALUES (1), (2)")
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

	n.refuses("INSERT INTO s (k, version) VALUES (3, 1)", "23505")
	n.want("INSERT INTO "+blind+" VALUES (3), (7) RETURNING version", "5, 2")
	n.want("SELECT entry_id FROM "+blind+" WHERE k = 3 AND version >= 5", "8")
	n.refuses("SELECT entry_id FROM "+blind+" WHERE k = 3 AND version >= 4", dataCorrupted)
	n.want("INSERT INTO "+blind+" (k, version) VALUES (9, 1) RETURNING version", "1")
	n.restore(append([]string{archived}, strings.Fields(n.hinted("DROP STREAM "+atEnd, "with (.*) NAME")[0]+" undropped")...)...)
	n.wantReadable("undropped", "12----7")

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

// Readers must get the entries before an abandoned range, and no hint may cost them or those behind it.
func TestAroundAbandonedEntries_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n, archived := startArchiving(t)
	n.exec("CREATE STREAM s (k int) WITH (writers = 'any', key = 'k', expiring_keys, local_retention = '1ms')", "CREATE CONSUMER c ON s",
		"SELECT pg_create_logical_replication_slot('s', 'test_decoding')")
	for _, rows := range []string{"(1), (2)", "(3), (4)", "(5), (6)"} {
		n.exec("INSERT INTO s VALUES " + rows)
		n.awaitEvicted()
	}
	within := literal(n.query("SELECT appended_at::text FROM s WHERE entry_id = 3"))
	removeFile(t, archived+"/*/entries/*/*", 1)
	n.exec("CREATE CONSUMER held ON s WITH (hold = true)")
	n.refuses("ALTER STREAM s ABANDON ENTRIES 3 TO 6", "is intact") // before the hold suggests FORCE
	n.refuses("ALTER STREAM s ABANDON ENTRIES 3 TO 4", "55006")
	n.exec("ALTER STREAM s ABANDON ENTRIES 3 TO 4 FORCE")
	n.want("SELECT count(*) FROM s", "4")
	n.want("SELECT count(entry_id) FROM s WHERE entry_id > 3", "2")
	n.want("SELECT k FROM s WHERE entry_id <= 2 AND appended_at < "+within, "1, 2")
	n.want("SELECT k FROM s WHERE k = 5 AND appended_at >= "+within, "5")
	n.refuses("SELECT k FROM s WHERE appended_at < "+within, "abandoned")
	n.refuses("SELECT k FROM s WHERE appended_at >= "+within, "abandoned")

	const changes = "SELECT count(*) FROM pg_logical_slot_get_changes('s', NULL, NULL)"
	n.want(changes, "4")
	_, err := n.conn.Exec(t.Context(), changes)
	_, restart, _ := strings.Cut(err.(*pgconn.PgError).Hint, "after ")
	n.exec(strings.TrimSuffix(restart, "."))
	n.want(changes, "4")
	n.exec("CLAIM CONSUMER c")
	n.want("RECEIVE k FROM c LIMIT 9", "1, 2")
	n.exec("ACK CONSUMER c TO 2")
	n.refuses("RECEIVE k FROM c LIMIT 9", "abandoned")
	n.want("SELECT state FROM walle.consumers WHERE name = 'c'", "lost")
	n.exec("ALTER CONSUMER c RESTART FROM 5")
	n.want("RECEIVE k FROM c LIMIT 9", "5, 6")
	n.exec("CREATE CONSUMER w ON s WITH (readers = 'any')")
	n.want("SKIP CONSUMER w ENTRIES ARRAY[2, 3, 5]", "2, 5")
	n.want("RECEIVE k FROM w LIMIT 9", "1, 6")

	for i, flags := range n.hinted("TRIM STREAM s TO 7 FORCE", "with (.*) NAME, .* with (.*) NAME") {
		name := fmt.Sprint("part", i)
		n.restore(append([]string{archived}, strings.Fields(flags+" "+name)...)...)
		n.wantReadable(name, []string{"12", "56"}[i])
	}
}

// Nobody must learn only after the swap that look-ups of the erased copy fail.
func TestEraseWarnsOfLostIndex_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n, archived := startArchiving(t)
	n.exec("CREATE STREAM s (k int, v text) WITH (writers = 'any', key = 'k', local_retention = '1ms')")
	for k := range 2 {
		n.exec(fmt.Sprintf("INSERT INTO s VALUES (%d, 'secret')", k+1))
		n.awaitEvicted()
	}
	removeFile(t, archived+"/*/entries/*/*", 1)
	n.exec("ALTER STREAM s ABANDON ENTRIES 2 TO 2 FORCE", "INSERT INTO s VALUES (3, 'secret')")
	e := erasing{n, t.TempDir()}
	n.backup(e.dir)
	for range 2 { // the second run is the check right before the original is dropped
		e.erase("--stream s --as erased --erase-key 3 --erase v", "entry_id > 2", `before you drop "s"`)
	}
	n.refuses("SELECT entry_id FROM erased WHERE k = 1", dataCorrupted)
	n.want("SELECT entry_id FROM erased WHERE k = 3 AND entry_id > 2", "3")
}
