package sqltests_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/walle-log/walle/sqltests"
	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
)

// Both WALLE and PostgreSQL accept these.
var (
	exportedTables = []string{
		`CREATE TABLE logins (id serial PRIMARY KEY, gone int, name varchar(20) NOT NULL CHECK (name <> ''),
			address inet, tags text[], details jsonb DEFAULT '{}', at timestamptz DEFAULT now())`,
		`ALTER TABLE logins DROP COLUMN gone`,
		`CREATE INDEX ON logins (name, at)`,
		`CREATE TABLE "Odd 'name" (n bigint GENERATED ALWAYS AS IDENTITY (START WITH 5), version text NOT NULL,
			CONSTRAINT once UNIQUE (version))`,
		`CREATE TABLE unused (n smallserial)`,
		`CREATE TABLE pairs (a text, b int, c char(2) UNIQUE, PRIMARY KEY (b, a))`,
		`CREATE UNIQUE INDEX ON pairs (c, a, b)`,
		`GRANT SELECT ON logins TO PUBLIC`,
		`CREATE TABLE first (id serial PRIMARY KEY, gone int, at date)`,
		`ALTER TABLE first RENAME TO noted; ALTER TABLE noted DROP gone; ALTER TABLE noted ADD gone text`,
		`CREATE INDEX latest ON noted (at DESC, id NULLS FIRST); CREATE UNIQUE INDEX noted_once ON noted (gone DESC NULLS LAST)`,
		`COMMENT ON TABLE noted IS 'it''s'; COMMENT ON COLUMN noted.gone IS E'two\nlines'`,
		`COMMENT ON INDEX latest IS 'an index'; COMMENT ON INDEX noted_once IS 'a key'`,
	}
	exportedRows = []string{
		`INSERT INTO logins (name, address, tags, at) VALUES (E'a\tb\\', '::1', '{x,NULL}', '2027-01-01Z'), ('é', NULL, NULL, NULL)`,
		`INSERT INTO "Odd 'name" (version) VALUES ('1.0')`,
		`INSERT INTO pairs VALUES ('a', 1), ('a', 2)`,
		`SELECT setval('logins_id_seq', 70)`,
	}
)

// TestExport_Slow fails if data cannot move between WALLE and PostgreSQL with pg_dump.
func TestExport_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	pg := postgres(t, installed.Supported())
	for name, test := range map[string]func(exportScene, *testing.T){
		"tables":   exportScene.testTables,
		"streams":  exportScene.testStreams,
		"snapshot": exportScene.testSnapshot,
		"rights":   exportScene.testRights,
		"keys":     exportScene.testKeys,
		"import":   exportScene.testImport,
		"recipe":   exportScene.testImportRecipe,
	} {
		t.Run(name, func(t *testing.T) { test(exportScene{cluster(t, 3), pg}, t) })
	}
}

type exportScene struct {
	walle *sqltests.Cluster
	pg    *sqltests.Oracle
}

// database returns the DSN of a new database in PostgreSQL.
func (s exportScene) database(t *testing.T, name string) string {
	t.Helper()
	mustExec(t, connect(t, s.pg.DSN()), "CREATE DATABASE "+name)
	return s.pg.Database(name)
}

// pgDump runs the pg_dump that belongs to the server. A warning is a failure too.
func pgDump(t *testing.T, dsn string, flags ...string) string {
	t.Helper()
	dir, err := installed.Server(installed.Supported())
	noError(t, err)
	cmd := exec.CommandContext(t.Context(), filepath.Join(dir, "pg_dump"), append(flags, "--no-owner", dsn)...)
	var complaints strings.Builder
	cmd.Stderr = &complaints
	out, err := cmd.Output()
	if err != nil || complaints.Len() > 0 {
		t.Fatalf("pg_dump: %v\n%s", err, &complaints)
	}
	// The key of \restrict is random. Only PostgreSQL 18 names a NOT NULL, and shows that name after its table is renamed.
	return regexp.MustCompile(`(?m)^\\(un)?restrict .*$| CONSTRAINT \w+_not_null\b`).ReplaceAllString(string(out), "")
}

// runFile runs a file of SQL with psql.
func runFile(t *testing.T, dsn, path string) {
	t.Helper()
	application(t, installed.Client(t, "psql"), "-Xq", "-v", "ON_ERROR_STOP=1", "-f", path, dsn)
}

// transfer dumps one database into another.
func transfer(t *testing.T, from, to string, flags ...string) {
	t.Helper()
	runFile(t, to, writeConfig(t, "dump.sql", pgDump(t, from, flags...)))
}

// testTables expects the database that the same statements make in PostgreSQL.
func (s exportScene) testTables(t *testing.T) {
	native := s.database(t, "native")
	for _, dsn := range []string{native, s.walle.DSN(1)} {
		conn := connect(t, dsn)
		mustExec(t, conn, exportedTables...)
		mustExec(t, conn, exportedRows...)
	}
	for name, flags := range map[string][]string{"whole": nil, "part": {"-t", "logins"}} {
		loaded := s.database(t, name)
		transfer(t, s.walle.DSN(2), loaded, flags...)
		if got, want := pgDump(t, loaded), pgDump(t, native, flags...); got != want {
			t.Errorf("%s: PostgreSQL has\n%s\nwant\n%s", name, got, want)
		}
	}
}

// testKeys loads a dump back. pg_dump writes the keys after the rows, so the schema goes first.
func (s exportScene) testKeys(t *testing.T) {
	dsn := s.walle.DSN(1)
	conn := connect(t, dsn)
	mustExec(t, conn, "CREATE TABLE facts (id int PRIMARY KEY, a text, b int, UNIQUE (a, b))", "CREATE UNIQUE INDEX ON facts (b)",
		"INSERT INTO facts VALUES (1, 'a', 0), (2, 'a', NULL)")
	want, inOrder := pgDump(t, dsn), pgDump(t, dsn, "--schema-only")+pgDump(t, dsn, "--data-only")
	mustExec(t, conn, "DROP TABLE facts")
	runFile(t, dsn, writeConfig(t, "dump.sql", inOrder))
	mustExec(t, conn, "INSERT INTO facts VALUES (1, 'b', 1), (3, 'b', 0) ON CONFLICT DO NOTHING")
	if got := pgDump(t, dsn); got != want {
		t.Errorf("the table is now\n%s\nwant\n%s", got, want)
	}
}

// testStreams exports what PostgreSQL has no counterpart of.
func (s exportScene) testStreams(t *testing.T) {
	conn := connect(t, s.walle.DSN(1))
	mustExec(t, conn,
		"CREATE STREAM wal WITH (retention = '1d')", "CLAIM STREAM wal", `INSERT INTO wal VALUES ('a'), ('\x00ff'), ('{}')`,
		"TRIM STREAM wal TO 2", "CREATE INDEX ON wal ((walle.json(data) ->> 'txn'))", "CREATE CONSUMER reader ON wal",
		"CREATE STREAM carts (cart text, paid bool) WITH (writers = 'any', key = 'cart')", "INSERT INTO carts (cart) VALUES ('c'), ('c')",
		"CREATE INDEX ON carts ((cart::int))", "CREATE INDEX ON carts USING brin (paid)",
		"CREATE STREAM sales (id int PRIMARY KEY) WITH (writers = 'any')", "INSERT INTO sales (id) VALUES (1)",
		"CREATE TABLE notes (note text CHECK (walle.json(note) IS NOT NULL)) WITH (key = 'note')",
		"CREATE INDEX ON notes (appended_at)", "INSERT INTO notes VALUES ('1'), ('1')")
	loaded := s.database(t, "streams")
	transfer(t, s.walle.DSN(2)+"&application_name=nightly", loaded)
	for _, name := range []string{"wal", "carts", "sales"} {
		query := "SET timezone = 'UTC'; SELECT s::text FROM " + name + " s"
		wantColumn(t, connect(t, loaded), query, strings.Join(texts(t, conn, query), " "))
	}
	wantColumn(t, connect(t, loaded), "SELECT n::text FROM notes n", "(1,1) (2,1)")
	wantColumn(t, connect(t, loaded), "SELECT pubname FROM pg_publication UNION SELECT nspname FROM pg_namespace WHERE nspname = 'walle'", "")
}

// testSnapshot dumps while a program appends each order, and then its payment.
func (s exportScene) testSnapshot(t *testing.T) {
	conn, loaded := connect(t, s.walle.DSN(1)), s.database(t, "busy")
	appends := []string{"INSERT INTO orders DEFAULT VALUES", "INSERT INTO payments DEFAULT VALUES"}
	mustExec(t, conn, "CREATE TABLE orders (id serial)", "CREATE TABLE payments (id serial)",
		"CREATE TABLE padding (n int)", "INSERT INTO padding SELECT generate_series(1, 60000)") // is dumped between the two
	mustExec(t, conn, appends...)
	ctx, stop := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop()
	writer.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			if _, err := conn.Exec(t.Context(), appends[i%2]); err != nil {
				t.Error(err)
				return
			}
		}
	})
	transfer(t, s.walle.DSN(2), loaded, "--role=pg_read_all_data") // which is no superuser
	pg := connect(t, loaded)
	wantColumn(t, pg, "SELECT count(*) - (SELECT count(*) FROM payments) IN (0, 1) FROM orders", "t")
	wantColumn(t, pg, "SELECT nextval('orders_id_seq') > max(id) FROM orders", "t")
}

// testRights: a dump has all the tables that were asked for or fails, and never names a hidden one.
func (s exportScene) testRights(t *testing.T) {
	dsn, conn := s.walle.DSN(2), connect(t, s.walle.DSN(1))
	mustExec(t, conn, "CREATE ROLE nightly", "CREATE TABLE orders (id serial, n int)", `CREATE TABLE "it's $1" (n int)`,
		"INSERT INTO orders (n) VALUES (7)", `GRANT SELECT ON orders, "it's $1" TO nightly`)
	all := pgDump(t, dsn, "--role=nightly")
	one := pgDump(t, dsn, "--role=nightly", "-t", "ord*")
	if !strings.Contains(one, "\n1\t7\n") {
		t.Fatalf("the dump lacks its row:\n%s", one)
	}
	mustExec(t, conn, "CREATE TABLE payments (n int)")
	if got := pgDump(t, dsn, "--role=nightly", "-T", "walle_hidden_streams"); got != all {
		t.Errorf("without the hidden streams:\n%s\nwant:\n%s", got, all)
	}
	if got := pgDump(t, dsn, "--role=nightly", "-t", "public.orders", "-t", "orders_id_seq"); got != one {
		t.Errorf("one table:\n%s\nwant:\n%s", got, one)
	}
	pgDump(t, dsn, "--role=nightly", "-t", `"it's $1"`)
	dir, err := installed.Server(installed.Supported())
	noError(t, err)
	for _, flags := range []string{"", "--data-only", "-n public", "-t *s", "-t public.*", "-t orders -t paymen?s", "-T orders"} {
		args := append(strings.Fields(flags), "--role=nightly", dsn)
		out, err := exec.CommandContext(t.Context(), filepath.Join(dir, "pg_dump"), args...).CombinedOutput()
		if said := string(out); err == nil || !strings.Contains(said, "permission denied") || strings.Contains(said, "payments") {
			t.Errorf("pg_dump %s: %v\n%s", flags, err, out)
		}
	}
}

func (s exportScene) testImport(t *testing.T) {
	source := s.database(t, "source")
	pg, conn := connect(t, source), connect(t, s.walle.DSN(1))
	mustExec(t, pg, exportedTables...)
	mustExec(t, pg, exportedRows...)
	mustExec(t, conn, exportedTables...)
	transfer(t, source, s.walle.DSN(2), "--data-only")
	for _, query := range []string{
		"SET timezone = 'UTC'; SELECT l::text FROM logins l",
		"INSERT INTO logins (name) VALUES ('next') RETURNING id",
		`INSERT INTO "Odd 'name" (version) VALUES ('2.0') RETURNING n`,
		"INSERT INTO unused DEFAULT VALUES RETURNING n",
	} {
		wantColumn(t, conn, query, strings.Join(texts(t, pg, query), " "))
	}
}

// testImportRecipe follows "Import from PostgreSQL" in the manual, after each hint for a plain dump has led there.
func (s exportScene) testImportRecipe(t *testing.T) {
	page, err := os.ReadFile("../docs/guide/programs.md")
	noError(t, err)
	recipe := regexp.MustCompile("(?s)## Import from PostgreSQL.*?```sql\n(.*?)```.*?```sh\n(.*?)```").FindStringSubmatch(string(page))
	source, target := s.database(t, "events"), s.walle.DSN(1)
	pg, conn, psql := connect(t, source), connect(t, target), installed.Client(t, "psql")
	mustExec(t, pg, recipe[1], "SELECT setval('events_id_seq', 5000)", // the pages have the later versions first
		"INSERT INTO events SELECT n, 'order ' || n % 3, n, E'a\\tb' FROM generate_series(30, 1, -1) n",
		"CREATE TABLE other (id int GENERATED ALWAYS AS IDENTITY)")

	said, _ := exec.CommandContext(t.Context(), psql, "-Xq", "-f", writeConfig(t, "dump.sql", pgDump(t, source)), target).CombinedOutput()
	hints := regexp.MustCompile("HINT: .*").FindAllString(string(said), -1)
	if len(hints) < 4 || strings.Count(string(said), `"Import from PostgreSQL" in docs/guide/programs.md`) != len(hints) {
		t.Errorf("not all hints lead to the recipe:\n%s", said)
	}

	// Neither the settings of the database nor the user's psqlrc may change a value.
	const more = "ALTER TABLE events ADD day date, ADD span interval, ADD share float8, ADD place text"
	mustExec(t, conn, "DROP TABLE events, other", recipe[1], more)
	mustExec(t, pg, more, `UPDATE events SET day = '2024-04-03', span = '-1 day -2 hours', share = 0.30000000000000004,
		place = 'Zürich' WHERE id = 30`)
	for _, setting := range []string{"DateStyle = 'SQL, DMY'", "IntervalStyle = sql_standard", "extra_float_digits = 0",
		"client_encoding = LATIN1"} {
		mustExec(t, pg, "ALTER DATABASE events SET "+setting)
	}
	commands := strings.Replace(recipe[2], "postgres://app@localhost:7432/walle", fmt.Sprintf("%q", target), 1)
	shell := exec.CommandContext(t.Context(), "bash", "-eo", "pipefail", "-c", commands)
	shell.Env = append(os.Environ(), "POSTGRESQL="+source, "PATH="+filepath.Dir(psql)+":"+os.Getenv("PATH"),
		"PSQLRC="+writeConfig(t, "psqlrc", "\\timing\n"))
	if out, err := shell.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	wantColumn(t, conn, "SELECT e::text FROM events e ORDER BY entry_id", strings.Join(texts(t, pg, "SELECT e::text FROM events e ORDER BY id"), " "))
	wantColumn(t, conn, "INSERT INTO events (stream, version) VALUES ('order 0', 31) RETURNING id", "5001")
	wantColumn(t, conn, "INSERT INTO events (stream, version) VALUES ('order 0', 30) ON CONFLICT DO NOTHING RETURNING id", "")
}
