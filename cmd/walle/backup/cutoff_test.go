package backup

import (
	"testing"
	"time"

	"github.com/walle-log/walle/replication"
)

// A plain restore must not have a payment whose order it lacks, and the next run must save both.
func TestOneMoment(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t), t.TempDir()
	n.fill("orders", 1)
	n.fill("payments", 1)
	must(t, n.newRun(during(dir, "put", streamsPrefix, func() {
		n.fill("orders", 1)
		n.fill("payments", 1)
	})).backup(t.Context()))
	first := startNode(t)
	wantSays(t, first.restore(dir), "2 streams are restored, as of ")
	first.wantStreams("orders 1-1, payments 1-1")

	n.backup(dir)
	second := startNode(t)
	second.restore(dir)
	second.wantStreams("orders 1-2, payments 1-2")
}

// A writer appends a snapshot during a run, and trims what that replaces. The backup must have one of the two.
func TestSnapshotDuringRun(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t), t.TempDir()
	n.fill("first", 1)
	n.fill("saved", 2)
	n.backup(dir)
	n.fill("first", 1)
	n.fill("unsaved", 2)
	must(t, n.newRun(during(dir, "put", streamsPrefix, func() {
		n.fill("first", 1)
		for _, name := range []string{"saved", "unsaved"} {
			n.fill(name, 1)
			n.exec("TRIM STREAM " + name + " TO 3")
		}
	})).backup(t.Context()))
	target := startNode(t)
	target.restore(dir)
	target.wantStreams("first 1-2, saved 1-2, unsaved 3-3")
	target.want("SELECT "+entryColumns+" FROM unsaved", n.query("SELECT "+entryColumns+" FROM unsaved"))
}

// An entry that was acknowledged before a run belongs to it, even if its writer's clock was ahead.
func TestCutoffDespiteClocks(t *testing.T) {
	began, key := time.Now(), streamKey{id: 1}
	m := cutoff{began, map[streamKey]replication.EntryID{key: 5}}
	for _, c := range []struct {
		id    replication.EntryID
		dated time.Duration
		want  bool
	}{{5, time.Hour, true}, {6, time.Hour, false}, {6, 0, true}, {6, time.Microsecond, false}} {
		if m.includes(key, &replication.Entry{ID: c.id, AppendedAt: began.Add(c.dated).UnixMicro()}) != c.want {
			t.Errorf("%+v", c)
		}
	}
}
