package backup

import (
	"os"
	"testing"
)

// Without its archive, a trimmed stream is still backed up whole if earlier runs have its evicted entries, and not otherwise.
// A restore into an archive leaves an index, so new keys need no archive.
func TestBackupDuringOutage(t *testing.T) {
	t.Parallel()
	n, archived := startArchiving(t)
	saved, behind := t.TempDir(), t.TempDir()
	n.exec("CREATE STREAM s (k int) WITH (writers = 'any')", "INSERT INTO s SELECT generate_series(1, 5)")
	n.exec("CREATE STREAM keyed (k int PRIMARY KEY) WITH (writers = 'any', local_retention = '1ms')", "INSERT INTO keyed VALUES (1)")
	n.backup(behind)
	n.exec("INSERT INTO s SELECT generate_series(6, 10)")
	n.backup(saved)
	n.exec("ALTER STREAM s SET (local_retention = '1ms')")
	n.awaitEvicted()
	n.exec("ALTER STREAM s SET (local_retention = '1d')", "TRIM STREAM s TO 3", "INSERT INTO s VALUES (11)")
	move := func(from, to string) {
		if err := os.Rename(from, to); err != nil {
			t.Fatal(err)
		}
	}
	move(archived, archived+".away")
	wantSays(t, n.backup(saved), "its archive cannot be read")
	wantSays(t, n.fails(Command("test"), behind), "lacks new entries")
	wantIntact(t, saved)

	n, archived = startArchiving(t)
	n.restore(saved)
	move(archived, archived+".away")
	n.exec("INSERT INTO keyed VALUES (2)")
	n.want("SELECT first_entry_id, tail_entry_id FROM walle.streams WHERE name = 's'", "3 11")
}
