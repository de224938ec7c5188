package backup

import (
	"strings"
	"testing"

	"github.com/walle-log/walle/cmd/walle/backup/place"
	"github.com/walle-log/walle/replication"
)

// TestConsumers fails if a restored consumer would skip an entry, or has lost its options.
func TestConsumers(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t), t.TempDir()
	n.fill("s", 10)
	n.exec("CREATE ROLE anna", `CREATE CONSUMER "it's" ON s WITH (hold, lease = '2s', max_lease = '3s')`,
		`ALTER CONSUMER "it's" OWNER TO anna`, "CREATE CONSUMER lost ON s", "CREATE CONSUMER back ON s FROM END",
		`CLAIM CONSUMER "it's"`, `ACK CONSUMER "it's" TO 4`, "TRIM STREAM s TO 3", "ALTER STREAM s SET (retention = '1h')")
	n.exec("CREATE CONSUMER ahead ON s")
	beforeRestart := now()
	n.exec("ALTER CONSUMER ahead RESTART FROM END")
	err := n.newRun(during(dir, "put", streamsPrefix, func() {
		n.exec(`ACK CONSUMER "it's" TO 6`, "ALTER CONSUMER back RESTART FROM 8")
	})).backup(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	between := now()
	n.fill("s", 5)
	n.exec("DROP CONSUMER ahead")
	n.exec(`ACK CONSUMER "it's" TO 14`, "CREATE CONSUMER late ON s")
	n.backup(dir)

	const positions = "SELECT name, entry_id, state FROM walle.consumers"
	wantSays(t, n.restore(dir, "--stream", "s", "--as", "copy"), `"late" of stream "copy" is left out`)
	n.exec("DROP STREAM copy", "DROP STREAM s CASCADE")
	wantSays(t, n.restore(dir, "--until", between), `"lost" of stream "s" is lost`)
	n.want(positions, "ahead 10 idle, back 7 idle, it's 4 idle, lost 0 lost")

	n.exec("DROP STREAM s CASCADE")
	wantSays(t, n.restore(dir, "--stream", "s", "--until", beforeRestart), `"ahead" of stream "s" begins with the first`)
	n.want(positions, "ahead 2 idle, back 2 idle, it's 4 idle, lost 0 lost")

	n.exec("DROP STREAM s CASCADE")
	n.restore(dir, "--stream", "s", "--until", "10")
	n.want(positions, "back 7 idle, it's 10 idle, late 2 idle, lost 0 lost")

	n.exec("DROP STREAM s CASCADE")
	n.restore(dir)
	n.want("SELECT retention_ms FROM walle.streams", "3600000")
	n.exec(`DROP CONSUMER "it's"`) // as if the restore had been interrupted
	n.exec("ALTER STREAM s SET (retention = '2h')")
	n.restore(dir)
	n.want("SELECT entry_id, owner, lease_ms, max_lease_ms FROM walle.consumers WHERE hold", "14 anna 2000 3000")
	n.want("SELECT retention_ms FROM walle.streams", "7200000")

	n.exec("ALTER STREAM s RESET (retention)", "DROP CONSUMER late")
	if out := n.restore(dir); !strings.Contains(out, "SET (retention = '3600000ms')") {
		t.Errorf("no warning about the retention in %q", out)
	}
	n.want("SELECT retention_ms IS NULL FROM walle.streams", "t")
}

// TestConsumersOfPartialRun fails if a consumer is restored beyond results that the run could not save.
func TestConsumersOfPartialRun(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t), t.TempDir()
	n.fill("input", 10)
	n.fill("results", 4)
	n.exec("CREATE CONSUMER old ON input", "CLAIM CONSUMER old", "ACK CONSUMER old TO 4")
	n.backup(dir)
	n.fill("results", 4)
	n.exec("ACK CONSUMER old TO 8", "CREATE CONSUMER idle ON input FROM END",
		"CREATE CONSUMER recent ON input", "CLAIM CONSUMER recent", "ACK CONSUMER recent TO 8")
	err := n.newRun(watched{place.Directory(dir), func(operation, name string) error {
		if operation == "put" && strings.HasPrefix(name, streamsPrefix) {
			return errKilled
		}
		return nil
	}}).backup(t.Context())
	if err == nil {
		t.Fatal("the run has saved the new results")
	}
	n.exec("DROP STREAM input CASCADE", "DROP STREAM results")
	wantSays(t, n.restore(dir), "beyond entry 4", `"recent" of stream "input" begins with the first`)
	n.want("SELECT name, entry_id FROM walle.consumers", "idle 10, old 4, recent 0")
}

// TestRecoveryDuringRun fails if a position stays beyond ids that were issued again while the run copied entries.
func TestRecoveryDuringRun(t *testing.T) {
	before := progress{consumers{1: {{Name: "c", Entry: 10}}}, recoveries{1: {2}}}
	for _, c := range []struct {
		what   string
		after  consumer
		points []replication.EntryID
		want   replication.EntryID
	}{
		{"only an earlier recovery", consumer{Name: "c", Entry: 12}, []replication.EntryID{2}, 10},
		{"gone on in the new entries", consumer{Name: "c", Entry: 12}, []replication.EntryID{2, 5}, 5},
		{"unavailable", consumer{Name: "c", Unread: true}, []replication.EntryID{2, 5}, 5},
		{"renamed, and two recoveries", consumer{Name: "d", Entry: 5}, []replication.EntryID{2, 5, 8}, 5},
		{"nothing that it has read is lost", consumer{Name: "c", Entry: 10}, []replication.EntryID{2, 11}, 10},
	} {
		after := progress{consumers{1: {c.after}}, recoveries{1: c.points}}
		if got := before.asOf(after, 1)[0].Entry; got != c.want {
			t.Errorf("%s: position %d, want %d", c.what, got, c.want)
		}
	}
}
