package backup

import (
	"regexp"
	"strings"
	"testing"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/cmd/walle/backup/erase"
	"github.com/walle-log/walle/tools/longtest"
)

// erasing is a node, and the place of its backups.
type erasing struct {
	*node
	dir string
}

func TestErase(t *testing.T) {
	t.Parallel()
	shared := startNode(t)
	for name, test := range map[string]func(erasing){
		"columns": erasing.columns, "bytes": erasing.bytes, "refusals": erasing.refusals, "swap": erasing.swap,
		"backup after the swap": erasing.backupAfterSwap, "changes": erasing.changes,
	} {
		t.Run(name, func(t *testing.T) { test(erasing{&node{t: t, dsn: shared.dsn, conn: shared.conn}, t.TempDir()}) })
	}
}

func (n erasing) erase(flags string, says ...string) {
	n.t.Helper()
	wantSays(n.t, n.restore(append(strings.Fields(flags), n.dir)...), says...)
}

func (n erasing) refuses(flags, says string) {
	n.t.Helper()
	wantSays(n.t, n.fails(RestoreCommand(), append(strings.Fields(flags), n.dir)...), says)
}

// An erased row must be what INSERT would have stored, whatever has happened to its columns.
func (n erasing) columns() {
	n.exec(`CREATE STREAM c (k smallint, gone text, n numeric(4,1) NOT NULL, "a=b" text) WITH (key = 'k')`, "CLAIM STREAM c",
		"INSERT INTO c VALUES (1, 'secret', 1, 'x'), (2, 'secret', 2, 'y')",
		"ALTER STREAM c DROP gone, ALTER k TYPE bigint, ALTER n TYPE numeric(8,3), ADD city text DEFAULT 'Rome'",
		"INSERT INTO c VALUES (1, 3, 'z', 'Oslo'), (70000, 4, 'w', 'Bern')")
	n.backup(n.dir)
	const values = `SELECT k, n, "a=b", coalesce(city, '-') FROM `
	secrets := func(stream string) string {
		return "SELECT entry_id FROM walle.backup('" + stream + "', 1, 2) WHERE position('secret'::bytea IN data) > 0"
	}
	n.want(secrets("c"), "1, 2")

	n.erase("--stream c --as c1 --erase-key 01 --erase n=0.5 --erase city --erase a=b=c=d", "changes 2 of 2 chosen entries")
	n.want(values+"c1", "1 0.500 c=d -, 2 2.000 y Rome, 1 0.500 c=d -, 70000 4.000 w Bern")
	n.want(secrets("c1"), "2")
	n.exec("CLAIM STREAM c1", "INSERT INTO c1 VALUES (1, 0.5, 'c=d', NULL)")
	n.want("SELECT count(DISTINCT data) FROM walle.backup('c1', 1, 2) WHERE entry_id IN (1, 3, 5)", "1")

	n.erase("--stream c --as c2 --erase-key 70000 --erase-entry 3 --erase city=Rome")
	n.want(values+"c2", "1 1.000 x Rome, 2 2.000 y Rome, 1 3.000 z Rome, 70000 4.000 w Rome")

	n.erase("--stream c --as c3 --erase-entry all --erase gone --json", `"erased_entries":2`)
	n.want(values+"c3", n.query(values+"c"))
	n.want(secrets("c3"), "")
	n.erase("--stream c --erase-entry 4 --erase gone --list", "WARNING", "changes 0 of 1")
}

func (n erasing) bytes() {
	n.exec("CREATE STREAM b", "CLAIM STREAM b", "INSERT INTO b (data) SELECT i::text::bytea FROM generate_series(1, 9) i",
		"TRIM STREAM b TO 2")
	n.backup(n.dir)
	n.refuses("--stream b --as b1 --erase data --erase-entry 2", "--erase data=VALUE")
	n.refuses("--stream b --as b1 --erase data= --erase-key 2", "it has no key")
	n.refuses("--stream b --as b1 --erase data= --erase-entry 1", "only the entries 2 to 9")
	n.erase("--stream b --as b1 --erase data= --erase-entry 9,3-7,4")
	n.want("SELECT entry_id, data FROM b1 WHERE data <> ''", `2 \x32, 8 \x38`)
	n.erase(`--stream b --as b2 --erase data=\x00ff --erase-entry 8 --from 8`)
	n.want("SELECT data FROM b2", `\x00ff, \x39`)
}

func (n erasing) refusals() {
	n.exec("CREATE STREAM r (k numeric(4,1), kind text, at timestamptz, v varchar(3) NOT NULL) WITH (writers = 'any', key = 'k')",
		"INSERT INTO r VALUES (1, 'a', now(), 'x')", "CREATE STREAM empty",
		"CREATE CONSUMER picky ON r WITH (readers = 'any', ordered = false, due = 'at') WHERE kind = 'a'")
	n.backup(n.dir)
	for flags, says := range map[string]string{
		"--erase-key 1 --erase k=2":              "it is the key",
		"--erase-key 1 --erase version=1":        "system column",
		"--erase-key 1 --erase appended_at":      "system column",
		"--erase-key 1 --erase kind":             `consumer "picky"`,
		"--erase-key 1 --erase at":               `consumer "picky"`,
		"--erase-key 1 --erase V":                "the stream has only",
		"--erase-key 1 --erase v":                "NOT NULL",
		"--erase-key 1 --erase v=long":           "value too long",
		"--erase-key 1 --erase v=\xff":           "invalid byte sequence",
		"--erase-key 1 --erase v= --erase v=a":   "given twice",
		"--erase-key 1":                          "need --erase",
		"--erase v=":                             "--erase-entry all",
		"--erase v= --erase-key 1 --erase-key 2": `no entry has the key "2"`,
		"--erase v= --erase-key 1.04":            "not a value of type numeric(4,1)",
		"--erase v= --erase-key one":             "invalid input syntax",
		"--erase v= --erase-entry 1-2":           "only the entries 1 to 1",
		"--erase v= --erase-entry 2-1":           "a range such as",
	} {
		n.refuses("--stream r --as r1 "+flags, says)
	}
	n.refuses("--erase v= --erase-key 1", "needs one --stream")
	n.refuses("--stream empty --as r1 --erase data= --erase-entry all", "it has no entries")
	n.refuses("--stream r --erase v= --erase-key 1", "nothing is erased")
	n.exec("DROP CONSUMER picky")
	n.backup(n.dir)
	n.exec("INSERT INTO r VALUES (2, 'b', now(), 'y')")
	n.refuses("--stream r --as r1 --erase kind --erase-key 1", "it would lack the entries 2")
	n.want("SELECT count(*) FROM walle.streams WHERE name = 'r1'", "0")
	n.backup(n.dir)
	n.erase("--stream r --as r1 --erase kind --erase-key 1")
}

// A swap must not undo what has happened since the backup.
func (n erasing) changes() {
	n.exec("CREATE STREAM m (v text) WITH (writers = 'any')", "INSERT INTO m VALUES ('a'), ('b')",
		"CREATE CONSUMER busy ON m WITH (readers = 'any')")
	_, second, _ := strings.Cut(n.query("RECEIVE delivery.receipt FROM busy LIMIT 2 WAIT '1min'"), ", ")
	for change, says := range map[string]string{
		"ACK CONSUMER busy RECEIPTS '{" + second + "}'": `consumer "busy"`, // its position stays
		"CREATE CONSUMER added ON m":                    `consumer "added"`,
		"GRANT SELECT ON m TO PUBLIC":                   `grants of stream "m"`,
	} {
		n.backup(n.dir)
		n.exec(change)
		n.refuses("--stream m --as m1 --erase v --erase-entry 1", says)
	}
	n.backup(n.dir)
	n.erase("--stream m --as m1 --erase v --erase-entry 1")
}

// A backup between the swap and the last step has neither the consumers nor the retention.
func (n erasing) backupAfterSwap() {
	const flags = "--stream late --erase v --erase-entry 1"
	n.exec("CREATE STREAM late (v text) WITH (writers = 'any', retention = '1h')", "INSERT INTO late VALUES ('secret')",
		"CREATE CONSUMER reader ON late FROM END")
	n.backup(n.dir)
	n.erase(flags + " --as late1")
	n.exec("DROP STREAM late CASCADE", "ALTER STREAM late1 RENAME TO late")
	n.backup(n.dir)
	n.refuses(flags, "add --until")
	n.erase(flags + " --until " + regexp.MustCompile(`\d{4}-\S+Z`).FindString(n.restore("--list", n.dir)))
	n.want("SELECT entry_id, state FROM walle.consumers WHERE stream = 'late'", "1 idle")
	n.want("SELECT retention_ms FROM walle.streams WHERE name = 'late'", "3600000")
}

// The consumers and the retention must wait for the swap, and only the same erasure may continue.
func (n erasing) swap() {
	const (
		flags     = "--stream s --erase v --erase-key a"
		retention = "SELECT retention_ms FROM walle.streams WHERE name = 's'"
		jobs      = "SELECT entry_id, state, attempts, coalesce(error, '-') FROM walle.deliveries WHERE consumer = 'w'"
	)
	n.exec("CREATE STREAM s (k text, v text) WITH (writers = 'any', key = 'k', expiring_keys, retention = '1h')",
		"INSERT INTO s VALUES ('a', 'secret'), ('b', 'kept'), ('a', 'secret')", "CREATE CONSUMER w ON s WITH (readers = 'any')")
	n.exec("PARK CONSUMER w RECEIPTS '{" + n.query("RECEIVE delivery.receipt FROM w LIMIT 2 WAIT '1min'") + "}' ERROR 'secret'")
	n.backup(n.dir)
	n.erase(flags+" --as s1", "Swap the copy")
	n.erase(flags+" --as s1", "is there already")
	n.refuses(flags+" --as s1 --erase-key b", "other erasures")
	n.refuses("--stream s --as s1", "other entries")
	n.want(jobs, "1 parked 1 secret, 2 parked 1 secret")

	n.exec("DROP STREAM s CASCADE", "ALTER STREAM s1 RENAME TO s")
	n.want(retention, "")
	n.wantCode("CREATE CONSUMER w ON s FROM END", "57P03")
	n.erase(flags, "is there already")
	n.want(retention, "3600000")
	n.want(jobs, "1 parked 1 -, 2 parked 1 -")

	const retry = "INSERT INTO s (k, version, v) VALUES "
	n.wantCode(retry+"('a', 2, 'secret') ON CONFLICT DO NOTHING", "23505")
	n.exec(retry + "('b', 1, 'kept') ON CONFLICT DO NOTHING")
	n.want("INSERT INTO s VALUES ('a', 'new') RETURNING entry_id, version", "4 3")
	n.exec("ALTER STREAM s RESET (retention)")
	n.erase(flags, "has no retention")
	n.want(retention, "")

	n.backup(n.dir) // beside the original's files, which have the same ids
	wantIntact(n.t, n.dir)
	n.exec("DROP STREAM s CASCADE")
	n.erase("--stream s --erase v=gone --erase-key b")
	n.want("SELECT version, coalesce(v, '-') FROM s", "1 -, 1 gone, 2 -, 3 new")
	n.want(jobs, "1 parked 1 -, 2 parked 1 -")
}

func (n erasing) wantCode(statement, code string) {
	n.t.Helper()
	if _, err := n.conn.Exec(n.t.Context(), statement); !hasCode(err, code) {
		n.t.Fatalf("%s: %v, want %s", statement, err, code)
	}
}

// Erasures must not raise a stream's terms so far that its backups cannot be restored.
func TestErasureLeavesTerms(t *testing.T) {
	j := &job{above: state.RestoreMaxUnprivileged}
	if err := j.planErasure(t.Context(), erase.Request{}); err == nil || !strings.Contains(err.Error(), "remaining terms") {
		t.Fatal(err)
	}
}

// An archive must serve as the source too, and the erased stream must not read its objects.
func TestEraseFromArchive_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	archiving, dir := startArchiving(t)
	n := erasing{archiving, dir}
	n.exec("CREATE STREAM s (k text, v text) WITH (key = 'k', local_retention = '1s')", "CLAIM STREAM s",
		"INSERT INTO s VALUES ('a', 'secret'), ('b', 'kept')")
	n.awaitEvicted()
	n.erase("--stream s --as s1 --erase v=gone --erase-key a", "Swap the copy")
	n.want("SELECT first_local_entry_id FROM walle.streams WHERE name = 's1'", "3")
	n.want("SELECT v FROM s1", "gone, kept")
	wantIntact(t, dir)
}

// An erasure must go on behind abandoned entries, and still be told from one that differs only before them.
func TestEraseAcrossAbandonedEntries_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	archiving, archived := startArchiving(t)
	n := erasing{archiving, t.TempDir()}
	n.exec("CREATE STREAM s (k int, v text) WITH (writers = 'any', local_retention = '1ms')")
	for _, k := range []string{"1", "2", "3"} {
		n.exec("INSERT INTO s VALUES (" + k + ", 'secret')")
		n.awaitEvicted()
	}
	removeFile(t, archived+"/*/entries/*/*", 1)
	n.exec("ALTER STREAM s ABANDON ENTRIES 2 TO 2")
	n.backup(n.dir)
	const flags = "--stream s --as s1 --erase v=gone --erase-entry "
	n.erase(flags+"all", "changes 2 of 2")
	n.wantReadable("s1", "1-3")
	n.want("SELECT v FROM s1 WHERE entry_id = 1 UNION ALL SELECT v FROM s1 WHERE entry_id = 3", "gone, gone")
	n.erase(flags+"all", "is there already")
	n.refuses(flags+"3", "other erasures")
	n.backup(n.dir)
	wantIntact(t, n.dir)
}
