package outbox

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/cmd/walle/internal/exit"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/launch"
	"github.com/walle-log/walle/internal/port"
	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
	"github.com/walle-log/walle/tools/rig/pgrig"
)

// A site is a cluster and a PostgreSQL.
type site struct {
	dir      string
	cluster  launch.Cluster
	pg       *pgrig.Rig
	server   *pgrig.Server
	ports    *port.Block // of the server, a pooler, and metrics
	outboxes atomic.Int64
}

var (
	shared     site
	openShared = sync.OnceValue(func() error { return shared.open(1, "fsync=off", "synchronous_commit=local", "shared_buffers=16MB") })
)

func TestMain(m *testing.M) {
	longtest.MostlyWaiting()
	defer shared.close()
	m.Run()
}

func (s *site) open(nodes int, settings ...string) (err error) {
	ctx := context.Background()
	if s.dir, err = os.MkdirTemp("", "walle-outbox-"); err != nil {
		return err
	}
	if s.pg, err = pgrig.New(s.dir, installed.Supported()); err != nil {
		return err
	}
	if s.cluster.Program, err = program(s.dir); err != nil {
		return err
	}
	s.cluster.Dir = s.dir
	if err := s.cluster.Found(nodes, func(_ int, n *launch.Node) { n.Flags = append(n.Flags, "--min-free=256MiB") }); err != nil {
		return err
	}
	if s.ports, err = port.Hold(3); err != nil {
		return err
	}
	if s.server, err = s.pg.Init(ctx, "pg", s.ports.Addr(0), settings...); err != nil {
		return err
	}
	return errors.Join(s.server.Start(ctx), retry(ctx, func(ctx context.Context) error {
		conn, err := pgconn.Connect(ctx, s.dsn("walle"))
		if err != nil {
			return err
		}
		defer conn.Close(ctx)
		return conn.Exec(ctx, "CREATE STREAM IF NOT EXISTS ready").Close()
	}))
}

func program(dir string) (string, error) {
	if given := os.Getenv("WALLE_PROGRAM"); given != "" {
		return given, nil
	}
	built := filepath.Join(dir, "walle")
	if out, err := exec.Command("go", "build", "-ldflags=-s -w", "-o", built, "..").CombinedOutput(); err != nil {
		return "", fmt.Errorf("build walle: %w\n%s", err, out)
	}
	return built, nil
}

const patience = time.Minute

func retry(ctx context.Context, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for delay := (backoff.Delay{Min: 10 * time.Millisecond, Max: 200 * time.Millisecond}); ; {
		if err := try(ctx); err == nil || !delay.Wait(ctx) {
			return err
		}
	}
}

func (s *site) close() {
	if s.server != nil {
		_ = s.server.Stop()
		_ = s.ports.Close()
	}
	_ = s.cluster.Close()
	_ = os.RemoveAll(s.dir)
}

func (s *site) dsn(role string) string {
	return "postgres://" + role + "@" + launch.Hosts(s.cluster.Nodes) + "/walle?sslmode=disable"
}

// An outbox is one test's table and stream. Its name is that of the table's schema, of the stream, and of the relay's
// role in PostgreSQL. Statements and flags have @ for it.
type outbox struct {
	testing.TB
	*site
	name, table, stream string
	from                string
	database, walle     connection // as superusers
}

const identity = "id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, "

func newOutbox(t *testing.T, columns string) outbox {
	_, err := installed.Server(installed.Supported())
	installed.Need(t, err)
	must(t, openShared())
	return shared.newOutbox(t, columns)
}

func (s *site) newOutbox(t testing.TB, columns string) outbox {
	name := fmt.Sprint("t", s.outboxes.Add(1))
	o := outbox{TB: t, site: s, name: name, table: "outbox", stream: name}
	o.from = "postgres://" + name + "@" + s.ports.Addr(0) + "/postgres?sslmode=disable"
	o.database, o.walle = o.connect(s.server.DSN()+"&search_path="+name), o.connect(s.dsn("walle"))
	o.database.run(`CREATE ROLE @ LOGIN; CREATE SCHEMA @; GRANT USAGE, CREATE ON SCHEMA @ TO @;
		ALTER DEFAULT PRIVILEGES IN SCHEMA @ GRANT SELECT ON SEQUENCES TO @;
		ALTER DEFAULT PRIVILEGES IN SCHEMA @ GRANT SELECT, DELETE ON TABLES TO @; CREATE TABLE outbox (` + columns + ")")
	return o
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

type connection struct {
	testing.TB
	conn *pgconn.PgConn
	name string
}

func (o outbox) connect(url string) connection {
	conn, err := pgconn.Connect(o.Context(), url)
	must(o, err)
	o.Cleanup(func() { _ = conn.Close(context.Background()) })
	return connection{o.TB, conn, o.name}
}

// query returns the rows of statements, like "1|a 2|null".
func (c connection) query(sql string) (string, error) {
	results, err := c.conn.Exec(context.Background(), strings.ReplaceAll(sql, "@", c.name)).ReadAll()
	var rows []string
	for _, result := range results {
		for _, row := range result.Rows {
			for i := range row {
				if row[i] == nil {
					row[i] = []byte("null")
				}
			}
			rows = append(rows, string(bytes.Join(row, []byte("|"))))
		}
	}
	return strings.Join(rows, " "), err
}

func (c connection) run(statements ...string) (rows string) {
	c.Helper()
	for _, sql := range statements {
		var err error
		if rows, err = c.query(sql); err != nil {
			c.Fatalf("%s: %v", sql, err)
		}
	}
	return rows
}

func (c connection) want(sql, want string) {
	c.Helper()
	if got := c.run(sql); got != want {
		c.Fatalf("%s:\n got %.2000s\nwant %.2000s", sql, got, want)
	}
}

func (c connection) await(sql, want string) {
	c.Helper()
	must(c, retry(c.Context(), func(context.Context) error {
		if got, err := c.query(sql); got != want || err != nil {
			return fmt.Errorf("%s: got %.2000q (%v), want %.2000q", sql, got, err, want)
		}
		return nil
	}))
}

func (o outbox) args(flags ...string) []string {
	return append([]string{"--dsn", o.dsn("walle"), "--from", o.from, "--move-existing", o.table, o.stream}, flags...)
}

// restricted is a flag that leaves the relay only the privileges of its role in WALLE. The name of a user would not do
// that, since clients are not authenticated here.
func (o outbox) restricted() string { return "--dsn=" + o.dsn("walle") + "&strict=on&role=" + o.name }

// A process is the command, within the test's process.
type process struct {
	outbox
	cancel context.CancelFunc
	wait   func() error
	output *bytes.Buffer // complete after wait
}

func (o outbox) start(flags ...string) process {
	ctx, cancel := context.WithTimeout(o.Context(), 2*patience)
	cmd := Command()
	cmd.SilenceUsage = true
	cmd.SetArgs(o.args(flags...))
	output := new(bytes.Buffer)
	cmd.SetOut(output)
	cmd.SetErr(io.MultiWriter(o.Output(), output))
	p := process{o, cancel, sync.OnceValue(func() error { return cmd.ExecuteContext(ctx) }), output}
	go func() { _ = p.wait() }()
	o.Cleanup(func() { _ = p.wait() })
	return p
}

func (o outbox) drain(flags ...string) {
	o.Helper()
	must(o, o.start(append(flags, "--drain")...).wait())
}

func (p process) stop() {
	p.Helper()
	p.cancel()
	must(p, p.wait())
}

// fails waits for the end of the command, with an exit code and these parts in its message.
func (p process) fails(wantCode int, parts ...string) process {
	p.Helper()
	err, code := p.wait(), 1
	if coded, ok := errors.AsType[*exit.Error](err); ok {
		code = coded.Code
	}
	for _, part := range parts {
		if err == nil || code != wantCode || !strings.Contains(err.Error(), strings.ReplaceAll(part, "@", p.name)) {
			p.Fatalf("want exit code %d and %q, got %d: %v", wantCode, part, code, err)
		}
	}
	return p
}

// refuses expects the same failure of a dry run and of a real one.
func (o outbox) refuses(wantCode int, says string, flags ...string) process {
	o.Helper()
	o.start(append(flags, "--dry-run")...).fails(wantCode, says)
	return o.start(append(flags, "--drain")...).fails(wantCode, says)
}

// said waits for the end of the command, with these parts in its output.
func (p process) said(parts ...string) {
	p.Helper()
	_ = p.wait()
	for _, part := range parts {
		if !strings.Contains(p.output.String(), strings.ReplaceAll(part, "@", p.name)) {
			p.Fatalf("want %q in:\n%s", part, p.output)
		}
	}
}

var instruction = regexp.MustCompile(`HINT: .*(?:In PostgreSQL, run: (.*)|In WALLE, run: (.*)|run this command once with (.*)\.)$`)

// followHint does what the message says, to the letter.
func (p process) followHint() {
	p.Helper()
	switch hint := instruction.FindStringSubmatch(p.wait().Error()); {
	case hint == nil:
		p.Fatalf("no instruction in %v", p.wait())
	case hint[1] != "":
		p.database.run(hint[1])
	case hint[2] != "":
		p.walle.run(hint[2])
	default:
		must(p, p.start(strings.Fields(hint[3])...).wait())
	}
}

// insert adds the rows in which n is first to last.
func (o outbox) insert(first, last int) {
	o.Helper()
	o.database.run(fmt.Sprintf("INSERT INTO %s (n) SELECT generate_series(%d, %d)", o.table, first, last))
}

// has waits until these are the values of n in the stream.
func (o outbox) has(values string) {
	o.Helper()
	o.walle.await("SELECT n FROM "+o.stream+" ORDER BY entry_id", values)
}
