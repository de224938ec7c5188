package sqltests

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/internal/launch"
	"github.com/walle-log/walle/internal/port"
	"github.com/walle-log/walle/sqltests/installed"
)

// An Oracle is a private PostgreSQL with an empty database, which answers as a stream should.
type Oracle struct {
	bin      string // the directory of its programs
	dir      string
	settings []string
	port     *port.Block
	dsn      string
	user     *syscall.SysProcAttr // as which its programs run
	proc     *launch.Process
}

// StartOracle makes a database cluster in a temporary directory and serves it on loopback. Settings
// are like "fsync=on"; without that one, the server does not sync. The error is installed.ErrNoServer
// if this machine has none of the valid versions.
func StartOracle(ctx context.Context, valid installed.Versions, settings ...string) (*Oracle, error) {
	bin, err := installed.Server(valid)
	if err != nil {
		return nil, err
	}
	return startPostgres(ctx, bin, []string{"initdb", "-U", "app", "-A", "trust", "-E", "UTF8", "--locale=C", "--no-sync"}, settings)
}

// StartStandby starts a copy of o with the same settings, which follows it.
func (o *Oracle) StartStandby(ctx context.Context) (*Oracle, error) {
	return startPostgres(ctx, o.bin, []string{"pg_basebackup", "--dbname", o.dsn, "--write-recovery-conf", "--checkpoint=fast"}, o.settings)
}

// startPostgres serves the directory that the command create makes.
func startPostgres(ctx context.Context, bin string, create, settings []string) (*Oracle, error) {
	dir, err := os.MkdirTemp("", "walle-oracle-")
	if err != nil {
		return nil, err
	}
	o := &Oracle{bin: bin, dir: dir, settings: settings}
	if err := o.start(ctx, create); err != nil {
		return nil, errors.Join(err, o.Close())
	}
	return o, nil
}

func (o *Oracle) start(ctx context.Context, create []string) error {
	attr, err := unprivileged(o.dir)
	if err != nil {
		return err
	}
	o.user = attr
	out, err := o.command(create[0], create[1:]...).CombinedOutput()
	if errors.Is(err, os.ErrPermission) { // as where it is installed in root's home
		return fmt.Errorf("%w: an unprivileged user cannot run it: %w", installed.ErrNoServer, err)
	}
	if err != nil {
		return fmt.Errorf("%s: %w\n%s", create[0], err, out)
	}
	if o.port, err = port.Hold(1); err != nil {
		return err
	}
	o.dsn = fmt.Sprintf("postgres://app@%s/postgres?sslmode=disable", o.port.Addr(0))
	return o.serve(ctx)
}

func (o *Oracle) command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.Join(o.bin, name), "-D", filepath.Join(o.dir, "data"))
	cmd.Args = append(cmd.Args, args...)
	cmd.Dir, cmd.SysProcAttr = o.dir, o.user
	return cmd
}

func (o *Oracle) serve(ctx context.Context) (err error) {
	server := o.command("postgres", "-p", strconv.Itoa(o.port.Port(0)), "-c", "listen_addresses=127.0.0.1",
		"-c", "unix_socket_directories=", "-c", "fsync=off", "-c", "timezone=UTC")
	for _, setting := range o.settings {
		server.Args = append(server.Args, "-c", setting)
	}
	if o.proc, err = launch.Start(server, o.Log()); err != nil {
		return err
	}
	return awaitSQL(ctx, o.proc, o.dsn)
}

// Crash kills the server and its processes with SIGKILL, and starts it again.
func (o *Oracle) Crash(ctx context.Context) error {
	conn, err := pgx.Connect(ctx, o.dsn)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	var children []int
	if err := conn.QueryRow(ctx, "SELECT array_agg(pid) FROM pg_stat_activity").Scan(&children); err != nil {
		return err
	}
	if err := o.proc.Signal(syscall.SIGKILL); err != nil { // first, or it would start others in their place
		return err
	}
	for _, pid := range children {
		_ = syscall.Kill(pid, syscall.SIGKILL) // it may have ended since
	}
	o.proc.Kill()
	for range 50 { // a server refuses to start until all those processes are gone
		if err = o.serve(ctx); err == nil || ctx.Err() != nil || o.proc == nil {
			break
		}
		o.proc.Kill()
	}
	return err
}

// Log is the path of the server's log.
func (o *Oracle) Log() string { return filepath.Join(o.dir, "log") }

// Programs is the directory with the server's programs.
func (o *Oracle) Programs() string { return o.bin }

// unprivileged returns how to run PostgreSQL, which refuses to be root, and gives it dir.
func unprivileged(dir string) (*syscall.SysProcAttr, error) {
	if os.Geteuid() != 0 {
		return nil, nil
	}
	u, err := user.Lookup("postgres")
	if err != nil { // not every package makes that user
		u, err = user.Lookup("nobody")
	}
	if err != nil {
		return nil, fmt.Errorf("%w: it does not run as root: %w", installed.ErrNoServer, err)
	}
	uid, err1 := strconv.ParseUint(u.Uid, 10, 32)
	gid, err2 := strconv.ParseUint(u.Gid, 10, 32)
	if err := errors.Join(err1, err2); err != nil {
		return nil, err
	}
	if err := os.Chown(dir, int(uid), int(gid)); err != nil {
		return nil, err
	}
	return &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}}, nil
}

// Close stops the server and removes its data.
func (o *Oracle) Close() error {
	var err error
	if o.proc != nil {
		ctx, cancel := context.WithTimeout(context.Background(), endTimeout)
		defer cancel()
		err = o.proc.End(ctx, syscall.SIGINT)
	}
	if o.port != nil {
		err = errors.Join(err, o.port.Close())
	}
	return errors.Join(err, os.RemoveAll(o.dir))
}

// DSN names the oracle's database.
func (o *Oracle) DSN() string { return o.dsn }

// Target is the oracle as something to run scripts against.
func (o *Oracle) Target(protocol Protocol) Target {
	return Target{
		System: "postgresql", Protocol: protocol, Nodes: 1,
		Open: func(ctx context.Context, _ int) (Session, error) { return Open(ctx, o.dsn, protocol) },
	}
}
