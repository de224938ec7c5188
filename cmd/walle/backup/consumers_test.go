package backup

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/archive/place"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/tools/longtest"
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
	n.exec(`ACK CONSUMER "it's" TO 14`,
		"CREATE CONSUMER late ON s WITH (readers = 'any', hold = false, timeout = '7s', max_attempts = 3, retry_delay = '2s')", "RECEIVE FROM late")
	n.backup(dir)

	const positions = "SELECT name, entry_id, state FROM walle.consumers"
	wantSays(t, n.restore(dir, "--stream", "s", "--as", "copy"), `"late" of stream "copy" is left out`)
	n.exec("DROP STREAM copy", "DROP STREAM s CASCADE")
	wantSays(t, n.restore(dir, "--until", between), `"lost" of stream "s" is lost`)
	n.want(positions, "ahead 10 unconfirmed, back 7 idle, it's 4 idle, late 2 unconfirmed, lost 0 lost")

	n.exec("DROP STREAM s CASCADE")
	wantSays(t, n.restore(dir, "--stream", "s", "--until", beforeRestart), `"ahead" of stream "s" is unconfirmed at the first`)
	n.want(positions, "ahead 2 unconfirmed, back 2 unconfirmed, it's 4 idle, lost 0 lost")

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
	n.want("SELECT name, timeout_ms, max_attempts, retry_delay_ms, in_flight FROM walle.consumers WHERE readers = 'any'",
		"late 7000 3 2000 0")

	n.exec("ALTER STREAM s RESET (retention)", "DROP CONSUMER late")
	if out := n.restore(dir); !strings.Contains(out, "SET (retention = '1h', restored = true)") {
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
		"CREATE CONSUMER recent ON input", "CLAIM CONSUMER recent", "ACK CONSUMER recent TO 8",
		"CREATE CONSUMER skips ON input", "ALTER CONSUMER skips RESTART FROM 9", "ALTER CONSUMER old RENAME TO renamed")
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
	wantSays(t, n.fails(RestoreCommand(), dir), "beyond entry 4", `"recent" of stream "input" is unconfirmed at the first`)
	n.want("SELECT name, entry_id, state FROM walle.consumers",
		"idle 10 idle, recent 0 unconfirmed, renamed 4 idle, skips 0 unconfirmed")
}

// refuses demands that a statement fails with an error that has a text.
func (n *node) refuses(statement, text string) {
	n.t.Helper()
	if _, err := n.conn.Exec(n.t.Context(), statement); err == nil || !strings.Contains(err.Error(), text) {
		n.t.Fatalf("%s: %v, want %q", statement, err, text)
	}
}

// TestStartsBetweenRuns fails if a restore to a time loses a RESTART or a CREATE CONSUMER, and the reader is not told.
func TestStartsBetweenRuns(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t), t.TempDir()
	n.fill("s", 10)
	n.fill("other", 2)
	for _, name := range []string{"acked", "again", "anew", "moved", "replays", "same"} {
		n.exec("CREATE CONSUMER " + name + " ON s FROM END")
	}
	n.backup(dir)
	n.fill("s", 5)
	n.exec("ALTER CONSUMER acked RESTART", "CLAIM CONSUMER acked", "ACK CONSUMER acked TO 3", "RELEASE CONSUMER acked",
		"ALTER CONSUMER again RESTART", "ALTER CONSUMER replays RESTART FROM 3", "CLAIM CONSUMER replays",
		"DROP CONSUMER anew", "CREATE CONSUMER anew ON s FROM 2", "CREATE CONSUMER young ON s FROM 13",
		"DROP CONSUMER moved", "CREATE CONSUMER moved ON other")
	then := now()
	n.exec("ACK CONSUMER replays TO 15", "ALTER CONSUMER again RESTART FROM END")
	n.backup(dir)
	n.exec("DROP STREAM s CASCADE", "DROP STREAM other CASCADE")

	wantSays(t, n.restore(dir, "--until", then), `"again" of stream "s" is unconfirmed`)
	n.want("SELECT name, entry_id, state FROM walle.consumers",
		"acked 3 idle, again 10 unconfirmed, anew 1 idle, moved 0 idle, replays 2 idle, same 10 idle, young 12 idle")
	n.refuses("CLAIM CONSUMER again", "is unconfirmed after a recovery or a restore (SQLSTATE 22023)")

	dir = t.TempDir() // the doubt outlasts another backup
	n.backup(dir)
	n.exec("DROP STREAM s CASCADE")
	n.restore(dir, "--stream", "s")
	n.refuses("CLAIM CONSUMER again", "22023")
	n.exec("ALTER CONSUMER again RESTART", "CLAIM CONSUMER again")
}

// TestConsumerNamesBetweenRuns fails if a restore to a time gives a name the position of another consumer, or leaves
// out a name that a reader may have used then.
func TestConsumerNamesBetweenRuns(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t), t.TempDir()
	n.fill("s", 10)
	n.fill("other", 2)
	for _, name := range []string{"a", "b", "c", "early", "far"} {
		n.exec("CREATE CONSUMER "+name+" ON s", "CLAIM CONSUMER "+name, "ACK CONSUMER "+name+" TO 3", "RELEASE CONSUMER "+name)
	}
	n.exec("CREATE CONSUMER a_next ON s FROM END", "CREATE CONSUMER d ON s FROM END", "CREATE CONSUMER far_next ON other")
	n.backup(dir)
	n.exec("CREATE CONSUMER b_next ON s FROM END", "ALTER CONSUMER early RENAME TO renamed",
		"CREATE CONSUMER anew ON s", "CREATE CONSUMER unseen ON s", "CREATE CONSUMER unseen_next ON s FROM END")
	then := now()
	for _, name := range []string{"a", "b", "far", "unseen"} {
		n.exec("DROP CONSUMER "+name, "ALTER CONSUMER "+name+"_next RENAME TO "+name)
	}
	n.exec("ALTER CONSUMER c RENAME TO x", "ALTER CONSUMER d RENAME TO c", "ALTER CONSUMER x RENAME TO d",
		"DROP CONSUMER anew", "CREATE CONSUMER anew ON s FROM END")
	n.backup(dir)
	n.exec("DROP STREAM s CASCADE", "DROP STREAM other CASCADE")

	wantSays(t, n.restore(dir, "--until", then), "2 streams are restored, as of "+then)
	const consumers = "SELECT name, stream, entry_id FROM walle.consumers WHERE state = "
	n.want(consumers+"'idle'", "renamed s 3")
	n.want(consumers+"'unconfirmed'",
		"a s 3, a_next s 10, anew s 0, b s 3, c s 3, d s 10, far s 3, far_next other 0, unseen s 0")
}

// TestStreamsEndTogether fails if the time that a plain restore prints does not leave out results of entries that the
// backup lacks.
func TestStreamsEndTogether(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t), t.TempDir()
	n.fill("input", 3)
	n.fill("results", 3)
	n.backupOverrunning(dir, func() {
		n.fill("input", 2)
		n.fill("results", 2)
	})
	n.exec("DROP STREAM input", "DROP STREAM results")
	out := n.restore(dir)
	n.wantStreams("input 1-3, results 1-5")
	_, until, ok := strings.Cut(strings.TrimSpace(out), "--until ")
	if !ok || strings.Contains(out, "as of") {
		t.Fatal(out)
	}
	n.exec("DROP STREAM input", "DROP STREAM results")
	n.restore(dir, "--until", until)
	n.wantStreams("input 1-3, results 1-3")
}

// TestRestoredNames_Slow fails if a reader can create its consumer before the restore does, or if a name that clients may
// still use can come to mean something else after a restore.
func TestRestoredNames_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n, dir := startNode(t), t.TempDir()
	n.exec(`CREATE STREAM "a,'1" (v int) WITH (writers = 'any')`, `CREATE CONSUMER c ON "a,'1"`,
		`ALTER STREAM "a,'1" RENAME TO s`, "ALTER STREAM s RENAME COLUMN v TO w", "INSERT INTO s VALUES (1), (2)")
	n.backup(dir)
	n.exec("DROP STREAM s CASCADE")

	n.fill("other", 1)
	n.exec("CREATE CONSUMER c ON other") // so the restore stops between the stream and its consumer
	wantSays(t, n.fails(RestoreCommand(), dir), `consumer "c" already exists`)
	n.exec("DROP CONSUMER c")
	n.refuses("CREATE CONSUMER IF NOT EXISTS c ON s FROM END", "is being restored (SQLSTATE 57P03)")
	const unfinished = `SELECT count(*) FROM walle.health WHERE problem = 'restore_unfinished' AND reason LIKE '%"s"%'`
	for began := time.Now(); n.query(unfinished) != "1"; {
		if time.Since(began) > time.Minute {
			t.Fatal("walle.health does not tell of the unfinished restore")
		}
	}
	n.restore(dir)
	n.exec("CREATE CONSUMER IF NOT EXISTS c ON s FROM END")
	n.want("SELECT entry_id, state FROM walle.consumers", "0 idle")
	n.refuses(`CREATE STREAM "a,'1"`, "42939")
	n.refuses("ALTER STREAM s ADD COLUMN v int", "42939")

	n.exec("DROP STREAM s CASCADE", "CREATE STREAM s")
	wantSays(t, n.restore(dir, "--stream", "s", "--as", "copy"), `may use the name "s"`)
	n.refuses("CLAIM CONSUMER c", "22023")
}

// TestVersionsAcrossTrim fails if a restored stream has a version of a key twice.
func TestVersionsAcrossTrim(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t), t.TempDir()
	n.exec("CREATE STREAM e (k text) WITH (writers = 'any', key = 'k', expiring_keys)", "INSERT INTO e VALUES ('a'), ('a'), ('b')")
	n.backup(dir)
	n.exec("TRIM STREAM e BEFORE 4", "INSERT INTO e VALUES ('c')")
	harmless := now()
	n.exec("INSERT INTO e VALUES ('a')")
	repeated := now()
	n.backup(dir)
	const versions = "SELECT string_agg(k || version, ' ' ORDER BY entry_id) FROM "
	n.restore(dir, "--stream", "e", "--as", "whole", "--until", harmless)
	n.want(versions+"whole", "a1 a2 b1 c1")
	wantSays(t, n.restore(dir, "--stream", "e", "--as", "cut", "--until", repeated), "Entries 1 to 2 are left out")
	n.want(versions+"cut", "b1 c1 a1")
}

// TestRestartSincePreviousRecord fails if a run that could not save all results keeps a position from within a replay.
func TestRestartSincePreviousRecord(t *testing.T) {
	previous := consumer{Name: "c", Entry: 10}
	replaying := consumer{Name: "c", Entry: 7, Start: 2, Started: time.Unix(1, 0)}
	if got := heldBack([]consumer{replaying}, []consumer{previous})[0].Entry; got != 2 {
		t.Errorf("held back to %d", got)
	}
	if got := lowest([]consumer{previous}, []consumer{replaying})[0].Entry; got != 2 {
		t.Errorf("a restart during the run leaves it at %d", got)
	}
}

// TestConsumerCreatedDuringRun fails if such a consumer is missing, or has acknowledged what the run may not have saved.
func TestConsumerCreatedDuringRun(t *testing.T) {
	old := consumer{Name: "old", Created: time.Unix(1, 0), Entry: 4}
	renamed := consumer{Name: "renamed", Created: old.Created, Entry: 5}
	young := consumer{Name: "young", Created: time.Unix(2, 0), Start: 6, Entry: 9}
	got := consumers{1: {old}}.withNew(consumers{1: {renamed, young}})[1]
	if len(got) != 2 || got[0].Entry != 4 || got[1].Name != "young" || got[1].Entry != 6 || !got[1].Unconfirmed {
		t.Errorf("the record has %+v", got)
	}
}

// TestConsumerReplacedDuringRun fails if a consumer that has lost its name meanwhile is trusted, or misses its RESTART.
func TestConsumerReplacedDuringRun(t *testing.T) {
	before := progress{consumers: consumers{1: {{Name: "c", ID: 7, Entry: 10}}}}
	for what, c := range map[string]struct {
		after []consumer
		want  replication.EntryID
	}{
		"dropped":               {nil, 10},
		"created again":         {[]consumer{{Name: "c", ID: 8, Start: 4, Entry: 12}}, 4},
		"restarted and renamed": {[]consumer{{Name: "d", ID: 7, Start: 2, Started: time.Unix(1, 0), Entry: 12}}, 2},
	} {
		got := before.asOf(progress{consumers: consumers{1: c.after}}, 1)[0]
		if got.Entry != c.want || !got.Unconfirmed {
			t.Errorf("%s: %+v", what, got)
		}
	}
}

// TestRecoveryBetweenRuns fails if a restore to a time is silent about results that a later recovery may have dropped.
func TestRecoveryBetweenRuns(t *testing.T) {
	t.Parallel()
	n, dir := startNode(t), t.TempDir()
	n.fill("input", 3)
	n.fill("results", 1)
	n.exec("CREATE CONSUMER relay ON input")
	n.backup(dir)
	early := now()
	n.fill("results", 2)
	late := now()
	n.backup(dir)
	afterwards := now()
	n.backup(dir)

	// One node cannot lose a majority, so the test puts the recovery into the last two records.
	h, err := openHistory(t.Context(), place.Directory(dir))
	must(t, err)
	for _, i := range []int{1, 2} {
		r, err := h.read(t.Context(), i)
		must(t, err)
		results := slices.IndexFunc(r.Streams, func(s stream) bool { return s.Name == "results" })
		r.Streams[results].Recoveries = []replication.EntryID{3}
		must(t, h.write(t.Context(), h.records[i], r))
	}

	for until, want := range map[string]string{early: "idle", late: "unconfirmed", afterwards: "idle"} {
		n.exec("DROP STREAM input CASCADE", "DROP STREAM results")
		if until == late {
			wantSays(t, n.fails(RestoreCommand(), dir, "--until", until), "entries after 3, which a recovery dropped")
			n.restore(dir, "--until", until, "--stream", "results")
		}
		n.restore(dir, "--until", until)
		n.want("SELECT state FROM walle.consumers", want)
	}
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
