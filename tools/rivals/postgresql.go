package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"syscall"

	"github.com/walle-log/walle/sqltests/installed"
)

// postgresql is a primary that waits for one of its two standbys. All sessions insert into one table.
type postgresql struct {
	sqlClient
	programs string              // their directory
	owner    *syscall.Credential // of the processes; nil for this user
}

func (p *postgresql) start(ctx context.Context, s *site) (version string, err error) {
	if p.programs, err = installed.Server(installed.Supported()); err != nil {
		return "", err
	}
	if err := p.leaveRoot(s.dir); err != nil {
		return "", err
	}
	p.sqlClient = sqlClient{addr: s.ports.Addr(0), user: "postgres", shared: true, create: []string{
		"CREATE TABLE IF NOT EXISTS {log} (entry_id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, data bytea)"}}
	for i := range servers {
		if err := p.startServer(ctx, s, i); err != nil {
			return "", err
		}
	}
	return firstLine(p.command("postgres", "--version"))
}

// startServer starts the primary if i is 0, and otherwise a standby.
func (p *postgresql) startServer(ctx context.Context, s *site, i int) error {
	create := p.command("initdb", "--pgdata", s.data(i), "--auth=trust", "--username=postgres")
	if i > 0 {
		create = p.command("pg_basebackup", "--pgdata", s.data(i), "--write-recovery-conf", "--checkpoint=fast",
			"--dbname", "postgres://postgres@"+p.addr)
	}
	if _, err := firstLine(create); err != nil {
		return err
	}
	server := p.command("postgres", "-D", s.data(i), "-p", fmt.Sprint(s.ports.Port(i)), "--listen_addresses=127.0.0.1",
		"--unix_socket_directories=", "--max_connections=300", "--shared_buffers=512MB", "--max_wal_size=4GB",
		"--synchronous_standby_names=ANY 1 (*)")
	if err := s.serve(server, syscall.SIGQUIT); err != nil { // SIGKILL would leave its children and shared memory behind
		return err
	}
	return await(ctx, s.processes[i], func(ctx context.Context) error {
		return p.holds(ctx, fmt.Sprintf("SELECT count(*) = %d FROM pg_stat_replication WHERE sync_state = 'quorum'", i))
	})
}

// leaveRoot gives dir and the processes to the user nobody if this is root, as whom PostgreSQL refuses to run.
func (p *postgresql) leaveRoot(dir string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	nobody, err := user.Lookup("nobody")
	if err != nil {
		return err
	}
	p.owner = new(syscall.Credential)
	if _, err := fmt.Sscan(nobody.Uid+" "+nobody.Gid, &p.owner.Uid, &p.owner.Gid); err != nil {
		return err
	}
	return os.Chown(dir, int(p.owner.Uid), int(p.owner.Gid))
}

func (p *postgresql) command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.Join(p.programs, name), args...)
	cmd.Dir, cmd.SysProcAttr = "/", &syscall.SysProcAttr{Credential: p.owner}
	cmd.Env = []string{"LC_ALL=C"} // the user's PG variables are meant for another server
	return cmd
}
