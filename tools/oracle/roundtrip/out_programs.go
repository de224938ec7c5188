package roundtrip

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/walle-log/walle/client"
)

var programWaysOut = []*wayOut{
	{name: "Read in Go", check: readInGo},
	{name: "Work in Go", check: workInGo, limits: limits{most: 300, rarity: 10}},
	{name: "walle tail", check: tailCommand, limits: limits{rarity: 16}},
	{name: "walle sql", check: sqlCommand, limits: limits{rarity: 40}},
	{name: "walle work", check: workCommand, limits: limits{most: 50, rarity: 30}},
	{name: "a subscription", check: subscribe, limits: limits{postgres: true, most: transactionCost, rarity: 40}},
	{name: "pg_dump", check: dump, limits: limits{postgres: true, rarity: 40}},
	{name: "a restore", check: restore, limits: limits{rarity: 50}},
	{name: "the archive", check: archive, limits: limits{rarity: 50}},
}

func entryResult(e client.Entry) result {
	fields, values := e.Raw()
	return result{
		names:  mapped(fields, func(f pgconn.FieldDescription) string { return f.Name }),
		binary: mapped(fields, func(f pgconn.FieldDescription) bool { return f.Format == pgproto3.BinaryFormat }),
		rows:   [][]value{values},
	}
}

func readInGo(t *trip) {
	c := must(client.New(t.reader.dsn))
	defer c.Close()
	var res result
	for e, err := range c.Read(t.ctx, t.name, client.Position{}) {
		t.check(err)
		res.extend(entryResult(e))
	}
	t.expectAll(res)
}

func workInGo(t *trip) {
	c := must(client.New(t.reader.dsn))
	defer c.Close()
	t.withConsumer(forWorkers, func() {
		ctx, stop := context.WithCancel(t.ctx)
		defer stop()
		var res result
		err := c.Work(ctx, t.name, client.WorkOptions{Text: t.oneIn(2)}, func(_ context.Context, e client.Entry) error {
			res.extend(entryResult(e))
			if len(res.rows) == t.rows {
				stop()
			}
			return nil
		})
		if len(res.rows) < t.rows {
			t.check(err)
		}
		t.expectAll(res)
	})
}

func (t *trip) expectEntries(lines []byte, columns []*column) {
	res, err := readEntries(lines, columns)
	t.check(err)
	t.expect(res, columns, t.rowsFrom(0))
}

func tailCommand(t *trip) {
	t.expectEntries(t.run(t.walle("tail", "--all", "--json", t.name), nil), t.columns)
}

func sqlCommand(t *trip) {
	sql := fmt.Sprintf("COPY %s (%s) TO STDOUT (FORMAT csv)", t.name, listOf(t.columns))
	t.expectBytes(t.run(t.walle("sql", "-c", sql), nil), stored(t.columns, t.rowsFrom(0)).csv())
}

// workCommand runs "walle work" with cat as its handler, which prints each job. It interrupts the worker after the
// last job.
func workCommand(t *trip) {
	columns, args := t.columns, []string{"--json", t.name, "--", "cat"}
	if t.oneIn(2) {
		columns = t.someColumns()
		args = append([]string{"--columns", strings.Join(namesOf(columns), ",")}, args...)
	}
	t.withConsumer(forWorkers+", max_attempts = 1", func() {
		var jobs, messages bytes.Buffer
		cmd := t.walle("work", args...)
		cmd.Stdout, cmd.Stderr = &jobs, &messages
		t.check(cmd.Start())
		ended := make(chan error, 1)
		go func() { ended <- cmd.Wait() }()
		t.await(func() bool {
			return len(ended) > 0 || t.reader.holds("SELECT entry_id = %d FROM walle.consumers WHERE name = '%s'", t.rows, t.name)
		})
		_ = cmd.Process.Signal(os.Interrupt) // it may have ended
		if err := <-ended; err != nil {
			t.failf("%v: %s", err, &messages)
		}
		t.expectEntries(jobs.Bytes(), columns)
	})
}

// expectInPostgres checks the relation's copy in PostgreSQL, and then drops that copy. The copy's column "arrival"
// gives the order of its rows.
func (t *trip) expectInPostgres(pg *session) {
	t.expectAll(pg.query("SELECT %s FROM %s ORDER BY arrival", listOf(t.columns), t.name))
	pg.exec("DROP TABLE %s", t.name)
}

func subscribe(t *trip) {
	pg := t.connect(t.site.postgres.DSN())
	pg.exec("CREATE TABLE %s (arrival bigserial, entry_id bigint, term bigint, appended_at timestamptz, version bigint, %s)",
		t.name, joined(t.columns, ", ", (*column).nameAndType))
	pg.exec("CREATE SUBSCRIPTION %s CONNECTION '%s' PUBLICATION %[1]s WITH (binary = %[3]t, copy_data = %t, disable_on_error)",
		t.name, t.reader.dsn, t.oneIn(2), t.oneIn(4))
	pg.await("SELECT (SELECT count(*) >= %d FROM %s) OR NOT subenabled FROM pg_subscription WHERE subname = '%[2]s'", t.rows, t.name)
	pg.exec("DROP SUBSCRIPTION %s", t.name)
	t.expectInPostgres(pg)
}

// undisturbed runs a program that reads the whole catalog, and keeps other cases from changing the catalog meanwhile.
func (t *trip) undisturbed(program string, args ...string) []byte {
	t.site.catalog.Lock()
	defer t.site.catalog.Unlock()
	return t.run(t.command(program, args...), nil)
}

func dump(t *trip) {
	pg, programs := t.connect(t.site.postgres.DSN()), t.site.postgres.Programs()
	args := []string{"--no-owner", "--no-privileges", "--table", t.name, t.reader.dsn}
	if t.rows < 100 && t.oneIn(3) {
		args = append([]string{"--column-inserts"}, args...)
	}
	script := t.undisturbed(filepath.Join(programs, "pg_dump"), args...)
	const data = "\n-- Data for Name:"
	script = bytes.Replace(script, []byte(data), []byte("\nALTER TABLE public."+t.name+" ADD arrival bigserial;"+data), 1)
	t.run(t.command(filepath.Join(programs, "psql"), "-X", "-v", "ON_ERROR_STOP=1", pg.dsn), script)
	t.expectInPostgres(pg)
}

// restore backs the relation up, drops it and restores it. Each later wayOut therefore reads the restored relation.
func restore(t *trip) {
	dir := t.newDir()
	t.undisturbed(t.site.Program, "backup", "--dsn", t.reader.dsn, dir)
	t.define("DROP STREAM %s", t.name)
	t.site.catalog.RLock()
	defer t.site.catalog.RUnlock()
	t.run(t.walle("restore", "--no-roles", "--stream", t.name, dir), nil)
	scanAll(t)
}

// archive moves all entries from the nodes to the archive, so that each later wayOut reads the archive too.
func archive(t *trip) {
	t.define("ALTER STREAM %s SET (local_retention = '1ms')", t.name)
	t.reader.await("SELECT bool_and(first > %d) FROM walle.replicas WHERE stream = '%s'", t.rows, t.name)
	scanAll(t)
}
