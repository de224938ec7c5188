package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/internal/port"
	"github.com/walle-log/walle/tools/rig/pgrig"
)

const (
	count    = 3 // of nodes, and of servers
	patience = 5 * time.Minute
)

// The kinds of ports.
const (
	nodePort = iota
	peerPort
	serverPort
	checkPort
	portKinds
)

func nodeName(i int) string   { return fmt.Sprint("n", i) }
func serverName(i int) string { return fmt.Sprint("pg", i) }

// A site is one manager's processes. The first failure ends ctx, after which all further steps return at once.
type site struct {
	config
	*pgrig.Rig
	manager   manager
	ctx       context.Context
	fail      context.CancelCauseFunc
	ports     *port.Block
	processes map[string]*exec.Cmd
	figures   []figure
}

func openSite(ctx context.Context, cfg config, m manager) (*site, error) {
	dir, err := os.MkdirTemp("", "walle-patroni-")
	if err != nil {
		return nil, err
	}
	s := &site{config: cfg, manager: m, processes: map[string]*exec.Cmd{}}
	if s.Rig, err = pgrig.Open(dir, cfg.walle); err != nil {
		return nil, err
	}
	if s.ports, err = port.Hold(portKinds * count); err != nil {
		return nil, err
	}
	s.ctx, s.fail = context.WithCancelCause(ctx)
	s.must(m.prepare(s))
	for i := range count {
		s.spawn(nodeName(i), m.node(s, i))
	}
	return s, nil
}

func (s *site) must(err error) {
	if err != nil {
		s.fail(err)
	}
}

func (s *site) addr(kind, i int) string { return s.ports.Addr(kind*count + i) }
func (s *site) url(i int) string        { return pgrig.URL(s.addr(serverPort, i)) }

// spawn starts a process in a session of its own, like a service. Linux may divide the processor among sessions, and
// each of PostgreSQL's backends has one.
func (s *site) spawn(name string, command []string) {
	if s.ctx.Err() != nil {
		return
	}
	out, err := os.OpenFile(s.Path(name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		s.fail(err)
		return
	}
	defer out.Close()
	cmd := s.Command(context.Background(), command[0], command[1:]...)
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr.Setsid = out, out, true
	if err := cmd.Start(); err != nil {
		s.fail(err)
		return
	}
	s.processes[name] = cmd
}

func (s *site) run(command ...string) string {
	cmd := s.Command(s.ctx, command[0], command[1:]...)
	cmd.SysProcAttr.Setsid = true
	out, err := cmd.CombinedOutput()
	if err != nil {
		s.fail(fmt.Errorf("%s: %w\n%s", command[0], err, out))
	}
	return string(out)
}

func (s *site) start(i int) { s.spawn(serverName(i), s.manager.server(s, i)) }

// kill ends everything on a machine. Patroni's server is not its descendant.
func (s *site) kill(name string) {
	p := s.processes[name]
	if p == nil {
		return
	}
	delete(s.processes, name)
	family := pgrig.FamilyOf(p.Process.Pid)
	text, _ := os.ReadFile(s.Path(name + "/postmaster.pid"))
	var postmaster int
	if _, err := fmt.Sscan(string(text), &postmaster); err == nil {
		family = append(family, pgrig.FamilyOf(postmaster).Server()...)
	}
	family.Signal(syscall.SIGSTOP)
	family.Signal(syscall.SIGKILL)
	_ = p.Wait()
}

func (s *site) close() error {
	for name := range s.processes {
		s.kill(name)
	}
	return s.ports.Close()
}

// retry repeats try until it succeeds, or the time is up.
func (s *site) retry(limit time.Duration, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(s.ctx, limit)
	defer cancel()
	for {
		if err := try(ctx); err == nil || ctx.Err() != nil {
			return err
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// await waits until a server passes an HTTP check.
func (s *site) await(i int, path string) {
	client := http.Client{Timeout: 5 * time.Second}
	s.must(s.retry(patience, func(context.Context) error {
		r, err := client.Get("http://" + s.addr(checkPort, i) + path)
		if err != nil {
			return err
		}
		defer r.Body.Close()
		if r.StatusCode != http.StatusOK {
			return fmt.Errorf("%s of %s: %s", path, serverName(i), r.Status)
		}
		return nil
	}))
}

// awaitReplay waits until a standby has replayed all that the primary has written.
func (s *site) awaitReplay(standby, primary int) {
	end := s.sql(primary, "SELECT pg_current_wal_flush_lsn()")
	s.must(s.retry(patience, func(ctx context.Context) error {
		done, err := query(ctx, s.url(standby), "SELECT pg_last_wal_replay_lsn() >= '"+end+"'")
		if err == nil && done != "t" {
			err = errors.New("the standby lags")
		}
		return err
	}))
}

func (s *site) sql(i int, sql string) string {
	ctx, cancel := context.WithTimeout(s.ctx, patience)
	defer cancel()
	value, err := query(ctx, s.url(i), sql)
	s.must(err)
	return value
}

// query returns a statement's first value, if it has one.
func query(ctx context.Context, url, sql string) (string, error) {
	conn, err := pgconn.Connect(ctx, url)
	if err != nil {
		return "", err
	}
	defer conn.Close(ctx)
	result := conn.ExecParams(ctx, sql, nil, nil, nil, nil).Read()
	if len(result.Rows) == 0 {
		return "", result.Err
	}
	return string(result.Rows[0][0]), result.Err
}
