package backup

import (
	"strings"
	"testing"

	"github.com/walle-log/walle/archive/place"
	"github.com/walle-log/walle/replication"
)

// TestRestoreFrom fails if entries that --list shows cannot be restored, or are left out in silence.
func TestRestoreFrom(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t), t.TempDir()
	for _, first := range []string{"1", "11", "21"} {
		n.fill("s", 10)
		n.exec("TRIM STREAM s TO " + first)
		n.backup(dir)
	}
	wantSays(t, n.restore(dir, "--list"), "1-30")
	wantSays(t, n.restore(dir, "--stream", "s", "--as", "a"), "begins with entry 21", "entries 1-20 had been trimmed", "--from 1 ")
	wantSays(t, n.fails(RestoreCommand(), dir, "--stream", "s", "--as", "a", "--from", "1"), "is trimmed to entry 21")
	wantSays(t, n.restore(dir, "--stream", "s", "--as", "b", "--from", "1"), "ends with entry 30, and begins with entry 1")
	n.restore(dir, "--stream", "s", "--as", "c", "--from", "15", "--until", "20")
	n.restore(dir, "--stream", "s", "--as", "d", "--from", "25")
	wantSays(t, n.fails(RestoreCommand(), dir, "--stream", "s", "--as", "x", "--from", "31"), "ends with entry 30")

	n.fill("s", 10) // no backup has 31 to 35
	n.exec("TRIM STREAM s TO 36")
	n.backup(dir)
	wantSays(t, n.fails(RestoreCommand(), dir, "--stream", "s", "--as", "x", "--from", "1"), "begin with 36")
	n.restore(dir, "--stream", "s", "--as", "e", "--from", "1", "--until", "30")
	n.wantStreams("a 21-30, b 1-30, c 15-20, d 25-30, e 1-30, s 36-40")
}

// TestRestoreFromRepeatsNoVersion fails if --from joins two lives of a key.
func TestRestoreFromRepeatsNoVersion(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t), t.TempDir()
	n.exec("CREATE STREAM s (k int) WITH (writers = 'any', key = 'k', expiring_keys)", "INSERT INTO s VALUES (1), (2)")
	n.backup(dir)
	n.exec("TRIM STREAM s TO 2", "INSERT INTO s VALUES (1)")
	n.backup(dir)
	wantSays(t, n.fails(RestoreCommand(), dir, "--stream", "s", "--as", "x", "--from", "1"), "--until 1", "--from 2")
	n.wantStreams("s 2-3")
}

// TestRestoredRetention fails if retention deletes what a restore has brought back.
func TestRestoredRetention(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t), t.TempDir()
	n.exec("CREATE STREAM held", "CREATE CONSUMER c ON held WITH (hold)", "ALTER STREAM held SET (retention = '1ms')",
		"CREATE STREAM young WITH (retention = '1h')", "CREATE STREAM large WITH (retention_bytes = '100B')")
	for _, name := range []string{"held", "young", "large"} {
		n.fill(name, 10)
	}
	n.backup(dir)
	wantSays(t, n.restore(dir, "--stream", "held", "--as", "held2"), "would delete 10 of the restored entries", "retention = '1ms'")
	wantSays(t, n.restore(dir, "--stream", "large", "--as", "large2"), "would delete any restored entries beyond retention_bytes")
	n.restore(dir, "--stream", "young", "--as", "young2")
	n.want("SELECT name, coalesce(retention_ms, retention_bytes, 0) FROM walle.streams WHERE name ~ '2' ORDER BY 1",
		"held2 0, large2 0, young2 3600000")

	n.exec("DROP STREAM held CASCADE")
	if out := n.restore(dir, "--stream", "held"); strings.Contains(out, "WARNING") {
		t.Errorf("the consumer holds all entries:\n%s", out)
	}
	n.exec("DROP STREAM large")
	wantSays(t, n.restore(dir, "--stream", "large"), "would delete any restored entries", "retention_bytes = '100B'")
	n.exec("DROP STREAM young")
	n.restore(dir, "--stream", "young", "--no-retention")

	// A limit that was left out counts as removed, so the program's definition neither sets it nor fails.
	n.exec("CREATE OR ALTER STREAM large WITH (retention_bytes = '100B')", "CREATE OR ALTER STREAM young WITH (retention = '1h')")
	n.want("SELECT name, coalesce(retention_ms, retention_bytes, 0) FROM walle.streams WHERE name !~ '2' ORDER BY 1",
		"held 1, large 0, young 0")
}

// Entries that have expired since the backup must stay, with --until and without it.
func TestRestoreKeepsExpired(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t), t.TempDir()
	n.fill("s", 3)
	n.backup(dir)
	h, err := openHistory(t.Context(), place.Directory(dir))
	must(t, err)
	r, err := h.read(t.Context(), 0)
	must(t, err)
	r.Streams[0].RetentionMS = 1
	must(t, h.write(t.Context(), h.records[0], r))
	for _, args := range [][]string{{dir}, {dir, "--until", timeText(r.Began)}} {
		target := startNode(t)
		wantSays(t, target.restore(args...), "would delete 3 of the restored entries")
		target.want("SELECT first_entry_id, retention_ms IS NULL FROM walle.streams", "1 t")
	}

	// A repeated run with --erase is not the last step of a swap, which sets the retention whatever it deletes.
	target := startNode(t)
	for range 2 {
		wantSays(t, target.restore(dir, "--stream", "s", "--erase", "data=x", "--erase-entry", "1"), "has no retention")
		target.want("SELECT first_entry_id, retention_ms IS NULL FROM walle.streams", "1 t")
	}
}

// An old definition must not bring a removed limit back to a restored stream, also after a second backup and restore.
func TestRemovedRetention(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	n.exec("CREATE STREAM removed WITH (retention = '1d', retention_bytes = '1GB')", "CREATE STREAM never",
		"ALTER STREAM removed RESET (retention)")
	for _, dir := range []string{t.TempDir(), t.TempDir()} {
		n.backup(dir)
		n = startNode(t)
		n.restore(dir)
	}
	n.exec("CREATE OR ALTER STREAM removed WITH (retention = '1d', retention_bytes = '2GB')",
		"CREATE OR ALTER STREAM never WITH (retention = '1d')")
	n.want("SELECT name, retention_ms IS NULL, retention_bytes > 1500000000 FROM walle.streams ORDER BY 1", "never f , removed t t")
}

// A restore must not warn that the retention deletes the jobs that lost workers hold.
func TestExpiryBesideLostConsumer(t *testing.T) {
	for kind, want := range map[workers]int{{}: 1, {MaxAttempts: 5}: 0} {
		var j job
		j.Base.ID, j.RetentionMS, j.Consumers = 9, 1, []consumer{{Hold: true, Entry: 3, Workers: kind}}
		x := j.newExpiry()
		x.add(&replication.Entry{ID: 10})
		if x.old != want {
			t.Errorf("with the workers %+v, %d entries expire, want %d", kind, x.old, want)
		}
	}
}

// An unconfirmed hold only delays the retention, so the warning must stay, and say when the entries go.
func TestExpiryBesideUnconfirmedConsumer(t *testing.T) {
	var j job
	j.RetentionMS, j.Consumers = 1, []consumer{{Hold: true, Entry: 10, Unconfirmed: true}}
	j.expiry = j.newExpiry()
	j.expiry.add(&replication.Entry{ID: 10})
	if got, want := j.loss()+" "+j.lossTime(), "1 of the restored entries once its consumers are confirmed"; got != want {
		t.Errorf("the retention deletes %s, want %s", got, want)
	}
	j.RetentionBytes = 1
	if got := j.lossTime(); got != "within minutes" {
		t.Errorf("retention_bytes deletes %s", got)
	}
}

// TestRepeatedRestoreSetsNoRetention fails if a repeated restore sets a retention that an operator has left out or removed,
// or if the statement that it prints instead does not work.
func TestRepeatedRestoreSetsNoRetention(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t), t.TempDir()
	for _, name := range []string{"left", "removed"} {
		n.exec("CREATE STREAM " + qualified(name) + " WITH (retention = '1h')")
		n.fill(name, 10)
	}
	n.backup(dir)
	n = startNode(t)
	n.restore(dir, "--stream", "left", "--no-retention")
	n.restore(dir, "--stream", "removed")
	n.exec("ALTER STREAM removed RESET (retention)")
	out := n.restore(dir)
	const retentions = "SELECT name, coalesce(retention_ms, 0) FROM walle.streams ORDER BY 1"
	n.want(retentions, "left 0, removed 0")
	for line := range strings.Lines(out) {
		if _, statement, found := strings.Cut(line, "To set it, run "); found {
			n.exec(statement)
		}
	}
	n.want(retentions, "left 3600000, removed 3600000")
}
