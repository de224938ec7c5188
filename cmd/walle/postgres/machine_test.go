//go:build linux

package postgres_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/failover/roster"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/launch"
	"github.com/walle-log/walle/internal/port"
	"github.com/walle-log/walle/tools/rig/pgrig"
)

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

// filled returns a machine that has a database.
func (d database) filled(name string) *machine {
	m := d.machine(name)
	d.run("/bin/cp", "-a", "template", m.data)
	return m
}

// primary returns the first server, a, with the table t.
func (d database) primary(flags ...string) *machine {
	d.Helper()
	a := d.filled("a").start(flags...).listed(roster.Primary)
	a.sql(create)
	return a
}

// standby returns another server that has that table.
func (d database) standby(name string, flags ...string) *machine {
	d.Helper()
	m := d.machine(name).start(flags...).listed(roster.Standby)
	m.shows("SELECT min(n) FROM t", "1")
	return m
}

// start starts the supervisor. Its lease outlasts any pause of a busy machine, unless flags shorten it.
func (m *machine) start(flags ...string) *machine {
	args := rig.Supervisor(m.url(), m.stream, m.name, m.addr, "--http", m.http, "--lease=30s",
		"-c", "shared_buffers=4MB", "-c", "autovacuum=off",
		// The supervisor would run PostgreSQL to find out each of these.
		"-c", "max_worker_processes=8", "-c", "max_prepared_transactions=0", "-c", "max_locks_per_transaction=64")
	if !m.changesLimits {
		args = append(args, "-c", "max_connections=20", "-c", "max_wal_senders=10")
	}
	var err error
	m.Process, err = launch.Start(rig.Command(m.ctx, m.program, append(args, flags...)...), m.data+".log")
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
	pause := backoff.Delay{Min: 20 * time.Millisecond, Max: 400 * time.Millisecond} // most attempts start a process
	m.must(m.Await(ctx, func(ctx context.Context) error {
		err := try(ctx)
		if err != nil {
			pause.Wait(ctx)
		}
		return err
	}))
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
		_, err := get(m.http, path)
		return err
	})
	return m
}

// listed waits until the server has reported a role, which the subcommands go by.
func (m *machine) listed(role roster.Role) *machine {
	m.Helper()
	c, err := client.New(m.url())
	m.must(err)
	defer c.Close()
	m.await(func(ctx context.Context) error {
		var self roster.Server
		page, _ := get(m.http, "/liveness")
		if json.Unmarshal([]byte(page), &self) != nil || self.Role != role {
			return fmt.Errorf("it is not %s: %s", role, page)
		}
		servers, err := roster.New(c, m.stream).Servers(ctx)
		same := func(s roster.Server) bool { return s.Name == m.name && s.Role == role && s.Started.Equal(self.Started) }
		return errors.Join(err, expect(slices.ContainsFunc(servers, same), fmt.Sprint(servers)))
	})
	return m
}

// lists waits until the output of walle postgres list has these texts.
func (m *machine) lists(texts ...string) {
	m.Helper()
	m.await(func(context.Context) error {
		out, _ := m.walle("list")
		return expect(!slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(out, text) }), out)
	})
}

// exports waits until a line of /metrics matches an expression.
func (m *machine) exports(line string) {
	m.Helper()
	m.await(func(context.Context) error {
		page, _ := get(m.http, "/metrics")
		return expect(regexp.MustCompile("(?m)^walle_postgres_"+line+"$").MatchString(page), page)
	})
}

// plain starts PostgreSQL itself on the directory.
func (m *machine) plain(flags ...string) (stop func()) {
	m.Helper()
	host, number, _ := strings.Cut(m.addr, ":")
	args := append([]string{"-D", m.data, "-k", "", "-h", host, "-p", number, "-c", "shared_buffers=4MB"}, flags...)
	server, err := launch.Start(rig.Command(context.Background(), "postgres", args...), m.data+".log")
	m.must(err)
	m.Cleanup(func() { _ = server.End(context.Background(), syscall.SIGQUIT) })
	m.Process = server
	m.shows("SELECT 1", "1")
	return func() { m.must(server.End(m.ctx, syscall.SIGINT)) }
}

// session runs statements in a session that stays open.
func (m *machine) session(sql string) *pgconn.PgConn {
	m.Helper()
	conn, err := pgconn.Connect(m.ctx, pgrig.URL(m.addr))
	m.must(err)
	m.Cleanup(func() { _ = conn.Close(m.ctx) })
	m.must(conn.Exec(m.ctx, sql).Close())
	return conn
}

func (m *machine) appendTo(file, line string) {
	m.Helper()
	text, err := os.ReadFile(filepath.Join(m.data, file))
	m.must(errors.Join(err, rig.WriteFile(filepath.Join(m.data, file), append(text, line+"\n"...))))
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

// refuses waits for the supervisor to fail with a message, and returns its log.
func (m *machine) refuses(message string) string {
	m.Helper()
	if code := m.ExitCode(); code != 1 || !strings.Contains(m.log(), message) {
		m.Fatalf("exit code %d, want 1 and %q", code, message)
	}
	log := m.log()
	m.must(os.Remove(m.data + ".log"))
	return log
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
	sender, err := strconv.Atoi(m.sql("SELECT active_pid FROM pg_replication_slots WHERE temporary"))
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

func (m *machine) postmaster() pgrig.Family {
	m.Helper()
	server := pgrig.FamilyOf(m.PID()).Server()
	m.must(expect(len(server) > 0, "PostgreSQL is not running"))
	return server[:1]
}

// crash kills the server. The supervisor ends in an orderly way, which saves the wait for its lease.
func (m *machine) crash() {
	m.Helper()
	server := pgrig.FamilyOf(m.postmaster()[0])
	server.Signal(syscall.SIGSTOP)
	m.must(m.Signal(syscall.SIGTERM))
	server.Signal(syscall.SIGKILL)
	m.must(m.Wait())
}
