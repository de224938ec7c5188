package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/walle-log/walle/tools/contest"
	"github.com/walle-log/walle/tools/rig"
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
)

func nodeName(i int) string   { return fmt.Sprint("n", i) }
func serverName(i int) string { return fmt.Sprint("pg", i) }

// A site is one manager's processes. The first failure ends ctx, after which all further steps return at once.
type site struct {
	config
	*pgrig.Rig
	name      string
	manager   manager
	machine   *rig.Site
	table     *contest.Table
	ctx       context.Context
	fail      context.CancelCauseFunc
	hosts     [count]*rig.Host
	processes map[string]*rig.Server
}

// open starts the nodes.
func (s *site) open() (err error) {
	s.Rig, err = pgrig.Open(s.machine.Path(s.name), s.walle)
	for i := 0; i < count && err == nil; i++ {
		s.hosts[i], err = s.machine.NewHost()
	}
	if err != nil {
		return err
	}
	if err := s.manager.prepare(s); err != nil {
		return err
	}
	s.processes = map[string]*rig.Server{}
	for i := range count {
		s.spawn(i, nodeName(i), s.manager.node(s, i))
	}
	return nil
}

func (s *site) must(err error) {
	if err != nil {
		s.fail(err)
	}
}

func (s *site) addr(kind, i int) string { return s.hosts[i].Addr(kind) }
func (s *site) url(i int) string        { return pgrig.URL(s.addr(serverPort, i)) }

// command makes a process with a session of its own, like a service. Linux may divide the processor among sessions, and
// each of PostgreSQL's backends has one.
func (s *site) command(ctx context.Context, line []string) *exec.Cmd {
	cmd := s.Command(ctx, line[0], line[1:]...)
	cmd.SysProcAttr.Setsid = true
	return cmd
}

func (s *site) spawn(host int, name string, line []string) {
	s.processes[name] = s.hosts[host].NewServer(s.name+"-"+name, func() *exec.Cmd { return s.command(context.Background(), line) })
	s.processes[name].Start()
	s.machine.OnClose(func() error {
		s.kill(name)
		return nil
	})
}

// run runs a program on the host of the first primary.
func (s *site) run(line ...string) string {
	out, err := s.hosts[0].Run(s.command(s.ctx, line))
	s.must(err)
	return out
}

func (s *site) start(i int) { s.spawn(i, serverName(i), s.manager.server(s, i)) }

// kill ends everything on a machine. Patroni's server is not its descendant.
func (s *site) kill(name string) {
	p := s.processes[name]
	if p == nil {
		return
	}
	delete(s.processes, name)
	p.Retire()
	text, _ := os.ReadFile(s.Path(name + "/postmaster.pid"))
	var postmaster int
	if _, err := fmt.Sscan(string(text), &postmaster); err == nil {
		pgrig.FamilyOf(postmaster).Server().Signal(syscall.SIGKILL)
	}
}

// await waits until a server passes an HTTP check.
func (s *site) await(i int, path string) {
	s.must(rig.Retry(s.ctx, patience, func(ctx context.Context) error {
		_, err := s.machine.Get(ctx, "http://"+s.addr(checkPort, i)+path)
		return err
	}))
}

// awaitReplay waits until a standby has replayed all that the primary has written.
func (s *site) awaitReplay(standby, primary int) {
	end := s.sql(primary, "SELECT pg_current_wal_flush_lsn()")
	s.must(s.machine.Await(s.ctx, s.url(standby), rig.Holds("SELECT pg_last_wal_replay_lsn() >= '"+end+"'")))
}

func (s *site) sql(i int, sql string) string {
	ctx, cancel := context.WithTimeout(s.ctx, patience)
	defer cancel()
	value, err := s.query(ctx, i, sql)
	s.must(err)
	return value
}

// query returns a statement's first value, if it has one.
func (s *site) query(ctx context.Context, i int, sql string) (string, error) {
	conn, err := s.machine.Connect(ctx, s.url(i), nil)
	if err != nil {
		return "", err
	}
	defer conn.Close(ctx)
	result := conn.PgConn().ExecParams(ctx, sql, nil, nil, nil, nil).Read()
	if len(result.Rows) == 0 {
		return "", result.Err
	}
	return string(result.Rows[0][0]), result.Err
}
