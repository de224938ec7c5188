package main

import (
	"bytes"
	"context"
	_ "embed" // for the program in Python
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/walle-log/walle/tools/contest"
)

// program is a task that users give to a command or a package. Each system does it with its own usual tools.
type program struct {
	title             string
	before            []string // statements that run before the task
	filled            bool     // the table is filled with rows after those statements
	input             func(rows int) []byte
	piped             bool     // the input comes through a pipe, instead of the file {file}
	walle, postgresql []string // command lines
	done              string   // a condition that holds afterwards; "" if the task only prints
}

// A shell is a system that has programs. Its method line returns the command line of a program, with {dsn} and the
// names of tools filled in.
type shell interface {
	line(p program, o *options) []string
	connect(ctx context.Context) (sqlLink, error)
	holds(ctx context.Context, query string) error
}

func (w *walle) line(p program, o *options) []string {
	return replaceEach(p.walle, "{dsn}", w.url, "{walle}", w.program, "{python}", o.python)
}

func (s *postgresql) line(p program, o *options) []string {
	return replaceEach(p.postgresql, "{dsn}", s.url, "{python}", o.python)
}

func replaceEach(texts []string, pairs ...string) (replaced []string) {
	r := strings.NewReplacer(pairs...)
	for _, text := range texts {
		replaced = append(replaced, r.Replace(text))
	}
	return replaced
}

const createOrders = "CREATE TABLE {log} (id bigint PRIMARY KEY, at timestamptz, amount numeric(10,2), doc jsonb)"

// insertOrders returns statements that each fit into a transaction of WALLE.
func insertOrders(rows int) (statements []string) {
	const step = 50_000
	for first := 1; first <= rows; first += step {
		statements = append(statements, fmt.Sprintf(`INSERT INTO {log} SELECT g, now(), g / 4.0, '{"items": [{"qty": 1}]}'
			FROM generate_series(%d, %d) g`, first, min(first+step-1, rows)))
	}
	return statements
}

func psql(commands ...string) []string {
	line := []string{"psql", "-X", "-v", "ON_ERROR_STOP=1", "{dsn}"}
	for _, command := range commands {
		line = append(line, "-c", command)
	}
	return line
}

// linesOf returns an input whose lines have a format, with the row's number as its argument.
func linesOf(header, format string) func(int) []byte {
	return func(rows int) []byte {
		text := []byte(header)
		for i := range rows {
			text = fmt.Appendf(text, format+"\n", i)
		}
		return text
	}
}

func commands() []load {
	const allThere = "SELECT count(DISTINCT id) = {rows} FROM {log}"
	empty := []string{createOrders}
	return []load{
		program{title: "JSON lines from a pipe", before: empty, done: allThere, piped: true,
			input: linesOf("", `{"id": %[1]d, "at": "2026-01-01T12:00:00Z", "amount": %[1]d.25, "doc": {"items": [{"qty": 1}]}}`),
			walle: []string{"{walle}", "append", "--dsn", "{dsn}", "{log}"},
			postgresql: psql("CREATE TEMP TABLE j (j jsonb)", `\copy j from pstdin`,
				"INSERT INTO {log} SELECT r.* FROM j, jsonb_populate_record(null::{log}, j) r")},
		program{title: "a CSV file", before: empty, done: allThere,
			input:      linesOf("id,at,amount,doc\n", `%[1]d,2026-01-01 12:00:00+00,%[1]d.25,"{""items"": [{""qty"": 1}]}"`),
			walle:      []string{"{walle}", "load", "--dsn", "{dsn}", "{log}", "{file}"},
			postgresql: psql(`\copy {log} from '{file}' (format csv, header)`)},
		program{title: "print rows as JSON", before: empty, filled: true,
			walle:      []string{"{walle}", "tail", "--dsn", "{dsn}", "--all", "{log}"},
			postgresql: psql("COPY (SELECT row_to_json(r) FROM {log} r) TO STDOUT")},
		program{title: "print rows as a table", before: empty, filled: true,
			walle:      []string{"{walle}", "sql", "--dsn", "{dsn}", "-c", "SELECT * FROM {log}"},
			postgresql: psql("SELECT * FROM {log}")},
	}
}

const catalogTables = 200

// catalogs returns tasks for PostgreSQL's tools whose cost grows with the number of tables. All turns share those
// tables.
func catalogs() []load {
	var tables []string
	for i := range catalogTables {
		tables = append(tables, fmt.Sprintf(`CREATE TABLE IF NOT EXISTS listed_%d
			(id bigserial PRIMARY KEY, name text NOT NULL UNIQUE, at timestamptz DEFAULT now())`, i))
	}
	task := func(verb string, line []string) load {
		return program{title: fmt.Sprint(verb, " ", catalogTables, " tables"), before: tables, walle: line, postgresql: line}
	}
	return []load{task("list", psql(`\d`)), task("list the indexes of", psql(`\di`)),
		task("dump", []string{"pg_dump", "-t", "listed_*", "{dsn}"})}
}

//go:embed programs.py
var pythonProgram string

const pythonCalls = 1000

// pythonTasks run the package from the checkout in the current directory, and plain psycopg on PostgreSQL.
func pythonTasks() []load {
	line := func(function string) []string {
		return []string{"{python}", "-B", "-c", pythonProgram, function, "{dsn}", "{log}", fmt.Sprint(pythonCalls)}
	}
	empty := []string{createOrders}
	return []load{
		program{title: "Python: 1,000 rows, one by one", before: empty, walle: line("publish"), postgresql: line("insert"),
			done: fmt.Sprint("SELECT count(*) = ", pythonCalls, " FROM {log}")},
		program{title: "Python: 1,000 jobs, one handler", before: empty, walle: line("work"), postgresql: line("dequeue")},
	}
}

func (p program) run(ctx context.Context, t *turn) ([]figure, error) {
	sh, ok := t.system.(shell)
	if !ok {
		return nil, nil
	}
	dir, err := os.MkdirTemp(t.dir, "input")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	file := filepath.Join(dir, "rows")
	names := []string{"{log}", t.log, "{file}", file, "{rows}", fmt.Sprint(t.lines)}
	if p.filled {
		p.before = slices.Concat(p.before, insertOrders(t.lines))
	}
	l, err := sh.connect(ctx)
	for _, statement := range replaceEach(p.before, names...) {
		if err == nil {
			err = l.pg.Exec(ctx, statement).Close()
		}
	}
	line := replaceEach(sh.line(p, t.options), names...)
	cmd := exec.CommandContext(ctx, line[0], line[1:]...)
	switch {
	case err != nil, p.input == nil:
	case p.piped:
		cmd.Stdin = bytes.NewReader(p.input(t.lines))
	default:
		err = os.WriteFile(file, p.input(t.lines), 0o600)
	}
	if err != nil {
		return nil, err
	}
	awaitIdle(ctx, t.settle)
	figures, err := p.measure(cmd)
	if err == nil && p.done != "" {
		err = sh.holds(ctx, strings.NewReplacer(names...).Replace(p.done))
	}
	return figures, err
}

func (p program) measure(cmd *exec.Cmd) ([]figure, error) {
	began := time.Now()
	if out, err := cmd.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("%s: %w: %s", p.title, err, out[max(len(out)-1000, 0):])
	}
	took, own := time.Since(began), cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime()
	return []figure{
		{contest.Cost(p.title, "%.0f ms"), 1000 * took.Seconds()},
		{contest.Cost(p.title+", the client's processor time", "%.0f ms"), 1000 * own.Seconds()},
	}, nil
}
