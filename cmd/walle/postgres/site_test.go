//go:build linux

package postgres_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/client/clienttest"
	"github.com/walle-log/walle/cmd/walle/postgres/roster"
	"github.com/walle-log/walle/internal/launch"
	"github.com/walle-log/walle/internal/port"
	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
	"github.com/walle-log/walle/tools/rig/pgrig"
)

const patience = 2 * time.Minute

// The tests share a cluster and a directory.
var (
	cluster *clienttest.Cluster
	rig     *pgrig.Rig
	open    func() error
)

func TestMain(m *testing.M) {
	longtest.MostlyWaiting()
	dir, err := os.MkdirTemp("", "walle-pg-")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	open = sync.OnceValue(func() (err error) {
		if cluster, err = clienttest.New(dir); err != nil {
			return err
		}
		program, err := exec.LookPath(os.Getenv("WALLE_PROGRAM"))
		if err != nil {
			program = filepath.Join(dir, "walle") // clienttest has built it
		}
		rig, err = pgrig.Open(dir, program)
		return err
	})
	m.Run()
	if cluster != nil {
		_ = cluster.Close()
	}
}

// A database is one test's stream.
type database struct {
	*testing.T
	ctx    context.Context
	stream string
}

func newDatabase(t *testing.T) database {
	t.Parallel()
	return onlyDatabase(t)
}

// onlyDatabase is for a test that disturbs the cluster.
func onlyDatabase(t *testing.T) database {
	_, err := installed.Server(installed.Supported())
	installed.Need(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 3*patience)
	t.Cleanup(cancel)
	d := database{t, ctx, fmt.Sprint("db", time.Now().UnixNano())}
	d.must(open())
	return d
}

func (d database) must(err error) {
	d.Helper()
	if err != nil {
		d.Fatal(err)
	}
}

// walle runs a subcommand of walle postgres.
func (d database) walle(command string, flags ...string) (string, error) {
	return rig.Run(d.ctx, rig.Walle, append([]string{"postgres", command, "--dsn", cluster.URL(), d.stream}, flags...)...)
}

// admin runs statements on WALLE, with the stream's name for $s.
func (d database) admin(statements ...string) (result string) {
	d.Helper()
	for _, sql := range statements {
		var err error
		result, err = query(d.ctx, cluster.URL(), strings.ReplaceAll(sql, "$s", d.stream))
		d.must(err)
	}
	return result
}

// query returns the last value that statements return.
func query(ctx context.Context, url, sql string) (value string, err error) {
	conn, err := pgconn.Connect(ctx, url)
	if err != nil {
		return "", err
	}
	defer conn.Close(ctx)
	results, err := conn.Exec(ctx, sql).ReadAll()
	for _, r := range results {
		for _, row := range r.Rows {
			value = string(row[0])
		}
	}
	return value, err
}

// A machine runs a supervisor.
type machine struct {
	database
	*launch.Process
	name, data, addr, http string
}

func (d database) machine(name string) *machine {
	ports, err := port.Hold(2)
	d.must(err)
	name = d.stream + name
	m := &machine{database: d, name: name, data: rig.Path(name), addr: ports.Addr(0), http: ports.Addr(1)}
	d.Cleanup(func() {
		if m.Process != nil {
			m.Kill()
		}
		if d.Failed() {
			d.Logf("%s:\n%s", name, m.log())
		}
		d.must(ports.Close())
	})
	return m
}

// start starts the supervisor. Its lease outlasts any pause of a busy machine, unless flags shorten it.
func (m *machine) start(flags ...string) *machine {
	args := rig.Supervisor(cluster.URL(), m.stream, m.name, m.addr, "--http", m.http, "--lease=30s",
		"-c", "shared_buffers=4MB", "-c", "autovacuum=off")
	var err error
	m.Process, err = launch.Start(rig.Command(m.ctx, rig.Walle, append(args, flags...)...), m.data+".log")
	m.must(err)
	return m
}

func (m *machine) stop() {
	m.Helper()
	m.must(m.End(m.ctx, syscall.SIGTERM))
}

func (m *machine) log() string {
	text, _ := os.ReadFile(m.data + ".log")
	return string(text)
}

func (m *machine) await(try func(context.Context) error) {
	m.Helper()
	ctx, cancel := context.WithTimeout(m.ctx, patience)
	defer cancel()
	m.must(m.Await(ctx, try))
}

func (m *machine) awaitLog(text string) {
	m.Helper()
	m.await(func(context.Context) error { return expect(strings.Contains(m.log(), text), "the log lacks "+text) })
}

func expect(ok bool, otherwise string) error {
	if ok {
		return nil
	}
	return errors.New(otherwise)
}

// is waits until an HTTP check passes.
func (m *machine) is(path string) *machine {
	m.Helper()
	m.await(func(context.Context) error {
		r, err := http.Get("http://" + m.http + path)
		if err != nil {
			return err
		}
		defer r.Body.Close()
		return expect(r.StatusCode == http.StatusOK, path+": "+r.Status)
	})
	return m
}

// listed waits until walle postgres list shows a role.
func (m *machine) listed(role roster.Role) {
	m.Helper()
	m.await(func(context.Context) error {
		out, _ := m.walle("list", "--json")
		for line := range strings.Lines(out) {
			var s roster.Server
			if json.Unmarshal([]byte(line), &s) == nil && s.Name == m.name && s.Role == role {
				return nil
			}
		}
		return errors.New(out)
	})
}

func (m *machine) sql(statements ...string) (result string) {
	m.Helper()
	for _, sql := range statements {
		var err error
		result, err = query(m.ctx, pgrig.URL(m.addr), sql)
		m.must(err)
	}
	return result
}

// shows waits until a query has a result.
func (m *machine) shows(sql, want string) {
	m.Helper()
	m.await(func(ctx context.Context) error {
		got, err := query(ctx, pgrig.URL(m.addr), sql)
		return errors.Join(err, expect(got == want, fmt.Sprintf("%s returns %q, want %q", sql, got, want)))
	})
}

// refuses waits for the supervisor to fail with a message.
func (m *machine) refuses(message string) {
	m.Helper()
	if code := m.ExitCode(); code != 1 || !strings.Contains(m.log(), message) {
		m.Fatalf("exit code %d, want 1 and %q", code, message)
	}
	m.must(os.Remove(m.data + ".log"))
}

func (m *machine) hasAside(want int) {
	m.Helper()
	if found, _ := filepath.Glob(m.data + ".old-*/PG_VERSION"); len(found) != want {
		m.Fatalf("these directories were moved aside: %v, want %d", found, want)
	}
}

// crashAhead ends a primary with a commit that is only in its own WAL. It fails if that commit is acknowledged.
func (m *machine) crashAhead(value int) {
	m.Helper()
	sender, err := strconv.Atoi(m.sql("SELECT active_pid FROM pg_replication_slots"))
	m.must(err)
	pgrig.Family{sender}.Signal(syscall.SIGSTOP)
	outcome := make(chan error, 1)
	go func() {
		_, err := query(m.ctx, pgrig.URL(m.addr), fmt.Sprint("INSERT INTO t SELECT ", value))
		outcome <- err
	}()
	m.shows("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND query LIKE 'INSERT%'", "1")
	m.crash()
	if <-outcome == nil {
		m.Fatal("a commit was acknowledged although its WAL was not shipped")
	}
}

// crash kills the server. The supervisor ends in an orderly way, which saves the wait for its lease.
func (m *machine) crash() {
	m.Helper()
	server := pgrig.FamilyOf(pgrig.FamilyOf(m.PID()).Server()[0])
	server.Signal(syscall.SIGSTOP)
	m.must(m.Signal(syscall.SIGTERM))
	server.Signal(syscall.SIGKILL)
	m.must(m.Wait())
}
