package outbox

import (
	"io"
	"os/exec"
	"strings"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// TestCommandLine fails if a mistake is not named before any connection, or if its message shows a password.
func TestCommandLine(t *testing.T) {
	const from = "--dsn 127.0.0.1:1 --from postgres://u:hunter2@127.0.0.1:1/d"
	for line, want := range map[string]string{
		"t s":                              "give a database",
		from + " t":                        "give a database",
		from + " t s --key k":              "--key needs --create",
		from + " t s --lease 1ms":          "--lease",
		from + " t s --dry-run --accept 1": "either",
		from + " t s --poll 0":             "--poll",
		from + " t s --timeout 1s":         "--timeout",
		from + " t s --http nonsense":      "--http",
		from + "?sslmode=never t s":        "--from: ",
		"--from u:hunter2@host t s":        "--from: expected postgres://",
	} {
		cmd := Command()
		cmd.SetArgs(strings.Fields(line))
		cmd.SetOut(io.Discard)
		cmd.SetErr(io.Discard)
		if err := cmd.Execute(); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want %q", line, err, want)
		}
	}
}

// TestUnfitTables_Slow fails if a table that could lose or reorder rows is accepted, or if the way forward does not work.
func TestUnfitTables_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	for _, c := range []struct{ change, says, cure string }{ // without a cure, the hint has it
		{"ALTER TABLE outbox DROP CONSTRAINT outbox_pkey", `"id" of table @.outbox must be indexed`, ""},
		{"REVOKE SELECT ON outbox_id_seq FROM @", "may not read sequence", ""},
		{"ALTER TABLE outbox ADD term int", "system column", ""},
		{"REVOKE DELETE ON outbox FROM @", "may not read and delete", ""},
		{"REVOKE CREATE ON SCHEMA @ FROM @", "may not create", ""},
		{"ALTER TABLE outbox RENAME TO other", "outbox does not exist", "ALTER TABLE other RENAME TO outbox"},
		{"ALTER TABLE outbox DROP n", "no column but its id", "ALTER TABLE outbox ADD n int DEFAULT 1"},
		{"ALTER TABLE outbox SET UNLOGGED", "not a logged table", "ALTER TABLE outbox SET LOGGED"},
		{"CREATE TABLE lines (id bigint REFERENCES outbox ON DELETE CASCADE)", "lines has a foreign key", "DROP TABLE lines"},
		{"CREATE TABLE child () INHERITS (outbox); CREATE TABLE notes (note text) INHERITS (child)", `column "note"`, "DROP TABLE notes"},
		{"CREATE UNLOGGED TABLE child () INHERITS (outbox)", "child is not a logged table", "DROP TABLE child"},
		{"CREATE PUBLICATION @ FOR TABLE outbox; ALTER TABLE outbox REPLICA IDENTITY NOTHING", "no replica identity", ""},
		{"CREATE TABLE child () INHERITS (outbox); CREATE PUBLICATION @ FOR TABLE outbox", "child has no replica identity", ""},
		{"CREATE TABLE outbox_walle (n int)", "not a relay's state", "DROP TABLE outbox_walle"},
		{"ALTER TABLE outbox ENABLE ROW LEVEL SECURITY", "row-level security", ""},
		{"CREATE RULE keep AS ON DELETE TO outbox DO INSTEAD NOTHING", "would delete 0", "DROP RULE keep ON outbox"},
	} {
		t.Run(c.change, func(t *testing.T) {
			o := newOutbox(t, identity+"n int")
			o.insert(1, 1)
			o.database.run(c.change)
			if !strings.Contains(c.change, "RULE") { // a dry run only names it
				o.start("--create", "--dry-run").fails(1, c.says)
			}
			if p := o.start("--create", "--drain").fails(1, c.says); c.cure == "" {
				p.followHint()
			}
			o.database.run(c.cure)
			o.drain("--create")
			o.has("1")
		})
	}
}

// TestBadRows_Slow fails if a row that the stream refuses is not named, or cannot be corrected.
func TestBadRows_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	o := newOutbox(t, identity+"n bigint, body text")
	o.start().fails(1, `stream "@" does not exist`, "--create")
	o.walle.run("CREATE STREAM @ (n int NOT NULL, body text)")
	o.database.run(`INSERT INTO outbox (n, body) VALUES (1, ''), (NULL, ''), (3000000000, ''),
		(4, repeat('x', 17 << 20)), (5, ''), (6, repeat('x', 2 << 20)), (7, '')`)
	o.refuses(1, "row with id 2 ").fails(1, `"n"`, "23502")
	o.database.run("UPDATE outbox SET n = 2 WHERE id = 2")
	o.refuses(1, "row with id 3 ").fails(1, "column n", "22003")
	o.walle.run("ALTER STREAM @ ALTER COLUMN n TYPE bigint")
	o.refuses(1, "row with id 4 ").fails(1, "54000")
	o.database.run("DELETE FROM outbox WHERE id = 4")
	o.drain()
	o.has("1 2 3000000000 5 6 7")

	o.database.run("CREATE DATABASE @ ENCODING SQL_ASCII TEMPLATE template0")
	o.from, o.stream = o.server.Database(o.name), o.name+"ascii"
	o.connect(o.from).run("CREATE TABLE outbox (" + identity + `v text); INSERT INTO outbox (v) VALUES ('a'), (E'\xff'), ('c')`)
	o.refuses(1, "row with id 2 ", "--create").fails(1, "22021")
}

// TestInfiniteInterval_Slow fails if a value that only newer releases of PostgreSQL have is changed, or is not named.
func TestInfiniteInterval_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	o := newOutbox(t, identity+"n int, v interval")
	if o.database.run("SELECT current_setting('server_version_num')::int < 170000") == "t" {
		t.Skip("intervals are finite before PostgreSQL 17")
	}
	o.database.run("INSERT INTO outbox (n, v) VALUES (1, '1 day'), (2, 'infinity'), (3, '-infinity')")
	o.refuses(1, "row with id 2 ", "--create").fails(1, "column v", "infinity", "Update or delete it")
	o.database.run("UPDATE outbox SET v = NULL WHERE id = 2")
	o.refuses(1, "row with id 3 ").fails(1, "type to text in the table")
	o.database.run("ALTER TABLE outbox ALTER v TYPE text")
	o.start().fails(1, "could change").followHint()
	o.drain()
	o.walle.want("SELECT n, v FROM @ ORDER BY entry_id", "1|1 day 2|null 3|-infinity")
}

// TestAlteredWhileRunning_Slow fails if a running relay overlooks a change on one side.
func TestAlteredWhileRunning_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	for change, says := range map[string]string{
		"ALTER TABLE outbox ADD extra int":              `table @.outbox has column "extra"`,
		"ALTER STREAM @ DROP COLUMN v":                  "drop one from the table first",
		"ALTER TABLE outbox RENAME v TO w":              "run: ALTER STREAM @ RENAME COLUMN v TO w",
		"ALTER STREAM @ RENAME COLUMN v TO w":           "ALTER TABLE @.outbox RENAME COLUMN v TO w",
		"ALTER TABLE outbox ENABLE ROW LEVEL SECURITY":  "BYPASSRLS",
		"ALTER TABLE outbox ALTER v TYPE numeric(12,4)": `column "v" is numeric(12,4)`,
		"ALTER TABLE outbox ALTER id SET CACHE 20":      "outbox_id_seq",
	} {
		t.Run(change, func(t *testing.T) {
			o := newOutbox(t, identity+"n int, v numeric(10,2)")
			o.insert(1, 1)
			p := o.start("--create")
			o.has("1")
			map[bool]connection{true: o.walle, false: o.database}[strings.Contains(change, "STREAM")].run(change)
			o.insert(2, 2)
			p.fails(1, says)
			o.has("1")
			p.followHint()
			o.drain()
			o.has("1 2")
		})
	}
}

// TestWrongPairs_Slow fails if two tables can feed one stream or the reverse, or if the attempt disturbs the right pair.
func TestWrongPairs_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	o, otherTable := newOutbox(t, identity+"n int"), newOutbox(t, identity+"n int")
	o.insert(1, 1)
	otherTable.insert(9, 9)
	right := o.start("--create")
	o.has("1")
	term := o.database.run("SELECT state->'term' FROM outbox_walle")

	otherStream := o
	otherStream.stream += "other"
	otherStream.start("--create").fails(exitConflict, `feeds stream "@", not "@other"`)
	o.walle.run("CREATE STREAM @other (n int)", "CREATE STREAM @shared (n int) WITH (writers = 'any')")
	otherStream.refuses(exitConflict, `feeds stream "@", not "@other"`)
	otherTable.stream = o.stream
	otherTable.refuses(1, "fed by a table other than @.outbox").fails(1, o.name+".outbox")
	o.insert(2, 2)
	o.has("1 2")
	o.database.want("SELECT state->'term' FROM outbox_walle", term)

	right.stop()
	otherTable.start().fails(exitConflict, "has entries 1 to 2", "a stream of its own")
	otherTable.stream += "shared"
	otherTable.refuses(1, "is shared")
	otherTable.stream = otherTable.name
	otherTable.drain("--create")
	otherTable.has("9")

	o.table = strings.Repeat("x", 58)
	o.database.run("ALTER TABLE outbox RENAME TO " + o.table)
	o.start().fails(1, "at most 57 bytes")
	o.database.run("ALTER TABLE " + o.table + " RENAME TO renamed")
	o.table, o.stream = "renamed", o.name+"renamed"
	o.walle.run("ALTER STREAM @ RENAME TO @renamed")
	o.refuses(exitConflict, "drop its new state table, and rename the old one")
	o.database.run("DROP TABLE renamed_walle; ALTER TABLE outbox_walle RENAME TO renamed_walle")
	o.drain()
}

// TestDatabaseRestored_Slow fails if a relay goes on by itself after PostgreSQL has gone back in time, even on one connection.
func TestDatabaseRestored_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	o := newOutbox(t, identity+"n int")
	o.insert(1, 2)
	o.drain("--create")
	o.insert(3, 4)
	o.database.run("CREATE TABLE rows AS TABLE outbox; CREATE TABLE state AS TABLE outbox_walle")
	p := o.start()
	o.has("1 2 3 4")
	o.database.run("DELETE FROM outbox_walle; INSERT INTO outbox_walle TABLE state; INSERT INTO outbox OVERRIDING SYSTEM VALUE TABLE rows")
	o.insert(5, 5)
	p.fails(exitConflict, "PostgreSQL has no record of entries 3 to 4")
	o.start("--accept=3").fails(1, "ends with entry 4, not with 3")
	p = o.start().fails(exitConflict, "Delete the rows", "Go by their values")
	o.database.run("DELETE FROM outbox WHERE n IN (3, 4)")
	p.followHint()
	o.drain()
	o.has("1 2 3 4 5")
}

// TestBatchRestored_Slow fails if a restore of PostgreSQL brings back a batch that has arrived, and the operator is not told.
func TestBatchRestored_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	o := newOutbox(t, identity+"n int")
	o.drain("--create")
	o.database.run(`CREATE TABLE saved (LIKE outbox_walle); GRANT INSERT ON saved TO @;
		CREATE RULE save AS ON UPDATE TO outbox_walle WHERE NEW.first_id = 1 DO ALSO INSERT INTO saved SELECT NEW.*`)
	o.insert(1, 1)
	o.drain()
	o.insert(2, 3)
	o.drain()
	o.walle.run("TRIM STREAM @ TO 3")
	o.database.run("DELETE FROM outbox_walle; INSERT INTO outbox_walle TABLE saved")
	p := o.refuses(exitConflict, "rows that were meant for entry 1,")
	o.database.want("SELECT convert_from(batch, 'UTF8') FROM outbox_walle", "1\t1\n")
	o.database.run("UPDATE outbox_walle SET batch = NULL")
	p.followHint()
	o.insert(4, 4)
	o.drain()
	o.has("3 4")
}

// TestStreamRestored_Slow fails if a relay goes on by itself with a restored stream, is wrong about what that lacks, or
// takes a trim for a loss. It backs up the whole cluster, so it runs alone.
func TestStreamRestored_Slow(t *testing.T) {
	longtest.Slow(t)
	o := newOutbox(t, identity+"n int")
	place := t.TempDir()
	walle := func(args ...string) {
		if out, err := exec.Command(o.cluster.Program, append(args, "--dsn", o.dsn("walle"), place)...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	restore := func() {
		o.walle.run("DROP STREAM @")
		walle("restore", "--stream", o.stream)
	}
	o.insert(1, 2)
	o.drain("--create")
	walle("backup")
	restore()
	o.start().fails(exitConflict, "restored or created again", "No entry is missing").followHint()
	o.insert(3, 4)
	o.drain()
	restore()
	o.refuses(exitConflict, "The stream lacks entries 3 to 4").followHint()
	o.insert(3, 4)
	o.drain()
	o.has("1 2 3 4")

	restore()
	o.walle.run("CLAIM STREAM @", "INSERT INTO @ VALUES (8), (9)", "RELEASE STREAM @")
	o.refuses(exitConflict, "Entry 4 is trimmed, or is not the one that was relayed").followHint()
	o.walle.run("TRIM STREAM @ TO 5")
	o.insert(5, 5)
	o.drain()
	o.has("5")

	o.walle.run("DROP STREAM @")
	o.insert(6, 6)
	o.start("--create").fails(exitConflict, `stream "@" is gone`).followHint()
	o.drain()
	o.has("6")
}
