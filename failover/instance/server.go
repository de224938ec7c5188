package instance

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/failover/wal"
	"github.com/walle-log/walle/internal/pghost"
)

const standbyPrefix = "walle_"

// Server is one run of PostgreSQL. It is safe for concurrent use.
type Server struct {
	// standbyName is the name of the server's only synchronous standby. It is random, so that no other client has it
	// by accident.
	standbyName string

	in       *Instance
	limits   limits
	raised   []string // the limits that override the configuration
	process  *os.Process
	guard    *guard
	done     chan struct{}
	exit     error         // set before done is closed
	receiver atomic.Uint32 // the process that serves Replicate
	session  session
}

// Isolate makes the next server admit no sessions, and keeps it away from the WAL archive and the publishers of
// the database that it was copied from. The returned function cleans up.
func (in *Instance) Isolate() (func(), error) {
	rules := filepath.Join(in.private, "pg_hba.conf")
	in.isolated = true
	in.Settings = append(in.Settings, "listen_addresses=", "unix_socket_directories=", "ssl=off", "hba_file="+rules,
		"external_pid_file="+filepath.Join(in.private, "pid"), "archive_mode=off", "archive_cleanup_command=",
		"recovery_end_command=", "max_logical_replication_workers=0", "wal_receiver_status_interval=1s")
	return func() { _ = os.Remove(rules) }, os.WriteFile(rules, []byte("local all all reject\n"), 0o600)
}

// StartUnfed starts a standby that gets no WAL from the stream, so that it has only its own WAL. The standby recycles
// none of that WAL, because the stream may lack some of it.
func (in *Instance) StartUnfed(ctx context.Context) (*Server, error) {
	return in.start(ctx, "primary_conninfo=", keepAllWAL, "wal_retrieve_retry_interval=1h")
}

// Start starts the server as a standby that gets the stream's WAL from the supervisor (ListenFeed). It does not wait
// for the server.
func (in *Instance) Start(ctx context.Context) (*Server, error) {
	if in.isolated {
		return in.start(ctx, "hot_standby=off")
	}
	// An operator may have kept the directory after its configuration was saved for a replacement. A later rewind or
	// clone must not restore that outdated configuration.
	if err := os.RemoveAll(in.savedConfig()); err != nil {
		return nil, err
	}
	return in.start(ctx)
}

func (in *Instance) start(ctx context.Context, overrides ...string) (*Server, error) {
	sockets, err := in.socketDirectories(ctx)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(in.KeepStandby(), in.forgetOtherStart(), in.releaseStaleLocks(sockets)); err != nil {
		return nil, err
	}
	s := &Server{in: in, session: session{in: in}, standbyName: standbyPrefix + strings.ToLower(rand.Text()), done: make(chan struct{})}
	if s.limits, s.raised, err = in.neededLimits(ctx); err != nil {
		return nil, err
	}
	settings := append(required(s.standbyName, in.local(feedPort)),
		"unix_socket_directories="+sockets, fmt.Sprint("port=", in.Port))
	cmd := in.Programs.command(context.WithoutCancel(ctx), "postgres", in.arguments(slices.Concat(settings, s.raised, overrides)...)...)
	cmd.Stdout, cmd.Stderr = in.Output, in.Output
	if err := in.allowTablespaces(false); err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	s.process = cmd.Process
	s.guard, err = startGuard(in.Guard, s.process.Pid, in.Output)
	go func() {
		s.exit = cmd.Wait()
		close(s.done)
	}()
	if err != nil {
		s.Abort()
		<-s.done
		return nil, err
	}
	return s, nil
}

// allowTablespaces allows or prevents CREATE TABLESPACE, through the permissions of the directory that holds its
// link. The statement's WAL record has an absolute path. So its replay would fail on another machine, and would
// overwrite the primary's tables on the same machine.
func (in *Instance) allowTablespaces(allow bool) error {
	links := in.path("pg_tblspc")
	info, err := os.Stat(links)
	if err != nil {
		return err
	}
	if allow {
		return os.Chmod(links, info.Mode()|0o200)
	}
	return os.Chmod(links, info.Mode()&^0o200)
}

// Done is closed when the server has ended.
func (s *Server) Done() <-chan struct{} { return s.done }

// Shutdown ends the sessions, and waits for a clean shutdown.
func (s *Server) Shutdown(ctx context.Context) error {
	_ = s.process.Signal(syscall.SIGINT)
	select {
	case <-s.done:
		return s.exit
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// HurryShutdown turns a smart shutdown into a fast one. A smart shutdown would admit no clients, and wait forever for
// the supervisor's own session.
func (s *Server) HurryShutdown() {
	if s.Stopping() {
		_ = s.process.Signal(syscall.SIGINT)
	}
}

// Stopping reports whether a shutdown is under way.
func (s *Server) Stopping() bool { return s.hasStatus("stopping") }

// Open reports whether the server admits sessions. It does not need a session to find out.
func (s *Server) Open() bool { return s.hasStatus("ready") }

func (s *Server) hasStatus(want string) bool {
	pid, status := s.in.postmaster()
	return pid == s.process.Pid && status == want
}

// Reload makes the server read its configuration again. It does nothing until the server has written its lock file,
// because SIGHUP might kill the server before that.
func (s *Server) Reload() {
	if pid, _ := s.in.postmaster(); pid == s.process.Pid {
		_ = s.process.Signal(syscall.SIGHUP)
	}
}

// Abort begins an immediate shutdown, in which no waiting commit is acknowledged or becomes visible.
func (s *Server) Abort() { abort(s.process) }

func abort(p *os.Process) {
	_ = p.Signal(syscall.SIGQUIT)
	_ = p.Signal(syscall.SIGCONT)
}

// Close aborts the server if it still runs, and waits for its end.
func (s *Server) Close() {
	s.Abort()
	defer time.AfterFunc(10*time.Second, func() { _ = s.process.Kill() }).Stop()
	<-s.done
	s.guard.close()
	_ = s.in.allowTablespaces(true) // only matters for a return to plain PostgreSQL
	s.session.close()
}

// AbortAfter has the guard abort the server after d, unless AbortAfter is called again in time. That works even if
// this process is frozen (P2).
func (s *Server) AbortAfter(d time.Duration) error { return s.guard.extend(d) }

// Position returns how far a standby has replayed, or how far a primary has flushed.
func (s *Server) Position(ctx context.Context) (p wal.Position, standby bool, err error) {
	rows, err := s.session.query(ctx, `SELECT CASE WHEN r THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END, r
		FROM pg_is_in_recovery() AS r`)
	if err != nil {
		return 0, false, err
	}
	p, err = wal.ParsePosition(string(rows[0][0]))
	return p, string(rows[0][1]) == "t", err
}

// Promoted reports whether a promotion is known to be complete.
func (s *Server) Promoted(ctx context.Context) bool {
	if s.in.isolated {
		return s.Open()
	}
	_, standby, err := s.Position(ctx)
	return err == nil && !standby
}

// Hangs reports whether the server leaves a new connection unanswered for the given duration, or has stopped answering
// in the supervisor's session. A server that merely waits for a lock shows neither symptom.
func (s *Server) Hangs(ctx context.Context, patience time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return s.session.silent.Load() || pghost.Frozen(ctx, s.in.dial)
}

// Busy reports whether a standby's replay is known to be doing something other than waiting for valid WAL.
func (s *Server) Busy(ctx context.Context) bool {
	rows, _ := s.session.query(ctx, `SELECT 1 FROM pg_stat_activity WHERE backend_type = 'startup'
		AND coalesce(wait_event, '') NOT IN ('RecoveryWalStream', 'RecoveryRetrieveRetryInterval')`)
	return len(rows) > 0
}

// Unblock resumes a standby's replay if it was paused, and ends the queries for which it may be waiting.
func (s *Server) Unblock(ctx context.Context) error {
	_, err := s.session.query(ctx, `SELECT pg_wal_replay_resume(), count(pg_terminate_backend(pid)) FROM pg_stat_activity
		WHERE backend_type = 'client backend' AND xact_start IS NOT NULL AND pid <> pg_backend_pid()
		AND EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'startup'
			AND (wait_event LIKE 'RecoveryConflict%' OR wait_event_type IN ('Lock', 'BufferPin')))`)
	return err
}

// Promote begins the promotion. It needs no session.
func (s *Server) Promote(ctx context.Context) error {
	return run(s.in.Programs.command(ctx, "pg_ctl", "promote", "--no-wait", "--pgdata", s.in.Data), nil)
}

// Checkpoint makes a checkpoint, so that a shutdown has little left to write.
func (s *Server) Checkpoint(ctx context.Context) error {
	conn, _, err := s.in.login(ctx, s.in.local(s.in.Port), nil)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	return conn.Exec(ctx, "CHECKPOINT").Close()
}

// Replicate opens the connection of the synchronous standby.
func (s *Server) Replicate(ctx context.Context) (*pgconn.PgConn, error) {
	s.receiver.Store(0) // Audit must not mistake the new connection for another client's
	conn, err := s.in.connect(ctx, s.in.local(s.in.Port),
		map[string]string{"replication": "true", "application_name": s.standbyName})
	if err == nil {
		s.receiver.Store(conn.PID())
	}
	return conn, err
}

// CheckLogin fails unless the supervisor could open the connections that it needs after a promotion or a restart.
func (s *Server) CheckLogin(ctx context.Context) error {
	// Only a refusal counts here: clients may have used up the connections, but the supervisor's session stays open.
	conn, _, err := s.in.login(ctx, s.in.local(s.in.Port), nil)
	if err == nil {
		_ = conn.Close(ctx)
	} else if IsLoginRefused(err) {
		return err
	}
	if conn, err = s.in.connect(ctx, s.in.local(s.in.Port), map[string]string{"replication": "true"}); err != nil {
		return err
	}
	_ = conn.Close(ctx)
	full, _ := s.session.query(ctx, `SELECT 1 FROM pg_replication_slots WHERE active_pid IS DISTINCT FROM $1::int
		HAVING count(*) >= current_setting('max_replication_slots')::int`, fmt.Sprint(s.receiver.Load()))
	if len(full) > 0 {
		return errors.New("no replication slot is free: drop one, or raise max_replication_slots")
	}
	return nil
}
