package backup

import (
	"fmt"
	"os"
	"testing"
	"time"
)

func flipBit(t *testing.T, path string) {
	data, err := os.ReadFile(path)
	must(t, err)
	data[len(data)/2] ^= 1
	must(t, os.WriteFile(path, data, 0o600))
}

// A run must repair a flipped bit, and must fail if the cluster no longer has the entries.
func TestRereadRepairs(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t), t.TempDir()
	for range 3 {
		n.fill("s", 100)
		n.backup(dir)
	}
	for _, name := range filesOf(t, dir, streamsPrefix+"*/*")[:2] {
		flipBit(t, name)
	}
	wantSays(t, n.backup(dir), "Its entries are read again")
	wantFiles(t, dir, "1-200 201-300")
	wantIntact(t, dir)
	target := startNode(t)
	target.restore(dir)
	target.want("SELECT "+entryColumns+" FROM s", n.query("SELECT "+entryColumns+" FROM s"))

	n.exec("DROP STREAM s")
	flipBit(t, filesOf(t, dir, streamsPrefix+"*/*")[0])
	const lastBackup = "SELECT as_of FROM walle.last_backup"
	sound := n.query(lastBackup)
	wantSays(t, n.fails(Command("test"), dir), "the backup is written", "is damaged")
	n.want(lastBackup, sound)
	if left := filesOf(t, dir, streamsPrefix+"*/*"); len(left) != 2 {
		t.Errorf("the run has left %q", left)
	}
}

// A damaged file must be gone before the cluster hears of the backup, since a restore might choose it.
func TestRepairPrecedesReport(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t), t.TempDir()
	for range 2 {
		n.fill("s", 100)
		n.backup(dir)
	}
	for _, name := range filesOf(t, dir, streamsPrefix+"*/*") {
		flipBit(t, name)
	}
	reported := false
	must(t, n.newRun(during(dir, "put", reportedName, func() {
		reported = true
		wantFiles(t, dir, "1-200")
	})).backup(t.Context()))
	if !reported {
		t.Error("the backup was not reported")
	}
}

// However often runs are made, those of a cycle must read every file, and each only its share.
func TestDueFiles(t *testing.T) {
	var files []*file
	for i := range 600 {
		files = append(files, &file{name: fmt.Sprint("file", i), size: rereadBytes})
	}
	for _, runs := range []int{1, 30, 720} {
		read, total, every := make(map[*file]bool), 0, rereadCycle/time.Duration(runs)
		at := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
		for range runs {
			for _, f := range dueFiles(files, at, at.Add(every)) {
				read[f] = true
				total++
			}
			at = at.Add(every)
		}
		if len(read) != len(files) || total > len(files)+runs {
			t.Errorf("%d runs have read %d different files, and %d in all", runs, len(read), total)
		}
	}
}
