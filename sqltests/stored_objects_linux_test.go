package sqltests_test

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"testing"
)

// Release 0.7 put entries into one archived object however far apart they were appended. The zip file has two streams,
// to which its program appended two entries every three days, by a clock that was set back. Each stream has one object.
// The entries of "evicted" are only there, and the node still has those of "local_too".
func TestStoredLongObjects(t *testing.T) {
	t.Parallel()
	n := newStoredNode(t)
	unzipStored(t, "0.7-long-objects", n.dir)
	const evictedID, localTooID = "17", "18"
	objects, err := filepath.Glob(filepath.Join(n.dir, "archive/*/entries", localTooID, "*"))
	noError(t, err)
	intact, err := os.ReadFile(objects[0])
	noError(t, err)
	damaged := bytes.Clone(intact)
	damaged[len(damaged)/4] ^= 1
	noError(t, os.WriteFile(objects[0], damaged, 0o644))

	n.start()
	rows := []string{"1|2026-12-30", "2|2026-12-30", "3|2027-01-02", "4|2027-01-02", "5|2027-01-05", "6|2027-01-05"}
	const selectDays = "SET timezone = 'UTC'; SELECT n, appended_at::date FROM "
	n.compareRows(selectDays+"evicted", rows)
	n.awaitRows("ADOPT ARCHIVE")

	// An eviction finds the damage. Only an object with the same entries has the same name, and so replaces that one.
	n.awaitRows("ALTER STREAM local_too SET (local_bytes = '1B')")
	n.awaitRows("SELECT first FROM walle.replicas WHERE stream = 'local_too'", "7")
	if repaired, err := os.ReadFile(objects[0]); !bytes.Equal(repaired, intact) {
		t.Errorf("the object is not repaired: %v", err)
	}
	n.compareRows(selectDays+"local_too", rows)

	n.awaitRows("TRIM STREAM evicted TO 4")
	n.await("the trimmed entries leave the archive", func(context.Context) error {
		return firstDifference(archivedSpans(n.dir, evictedID), []string{"4-6"})
	})
	n.compareRows(selectDays+"evicted", rows[3:])
}
