package pgrig

import (
	"context"
	"net"
	"os/exec"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/internal/launch"
)

// A Server is a plain PostgreSQL that trusts its clients. Either call Start and Stop, or supervise its Command.
type Server struct {
	rig        *Rig
	name, addr string
	settings   []string
	process    *launch.Process // nil before Start
}

// patience limits the start and the end of a server.
const patience = 2 * time.Minute

// Init makes the data directory of a server whose superuser is app. Settings are like "fsync=off".
func (r *Rig) Init(ctx context.Context, name, addr string, settings ...string) (*Server, error) {
	_, err := r.Run(ctx, "initdb", "-D", r.Path(name), "-U", "app", "-A", "trust", "-E", "UTF8", "--locale=C", "--no-sync")
	if err != nil {
		return nil, err
	}
	const rules = "host all all samenet trust\nhost replication all samenet trust\n"
	return &Server{rig: r, name: name, addr: addr, settings: settings}, r.WriteFile(r.Path(name+"/pg_hba.conf"), []byte(rules))
}

// InitStandby makes the data directory of a server that follows a running one, with the same settings.
func (r *Rig) InitStandby(ctx context.Context, name, addr string, primary *Server) (*Server, error) {
	_, err := r.Run(ctx, "pg_basebackup", "-D", r.Path(name), "--dbname", primary.DSN(), "--write-recovery-conf", "--checkpoint=fast")
	return &Server{rig: r, name: name, addr: addr, settings: primary.settings}, err
}

// Database returns the connection string of a database.
func (s *Server) Database(name string) string {
	return "postgres://app@" + s.addr + "/" + name + "?sslmode=disable"
}

// DSN returns the connection string of the database postgres.
func (s *Server) DSN() string { return s.Database("postgres") }

// Log returns the path of the server's log.
func (s *Server) Log() string { return s.rig.Path(s.name + ".log") }

// Programs returns the directory with the server's programs.
func (s *Server) Programs() string { return s.rig.Bin }

// Command returns the command that runs the server.
func (s *Server) Command() *exec.Cmd {
	host, port, _ := net.SplitHostPort(s.addr)
	args := []string{"-D", s.rig.Path(s.name), "-h", host, "-p", port, "-c", "unix_socket_directories=", "-c", "timezone=UTC"}
	for _, setting := range s.settings {
		args = append(args, "-c", setting)
	}
	return s.rig.Command(context.Background(), "postgres", args...)
}

// Start returns when the server accepts sessions.
func (s *Server) Start(ctx context.Context) (err error) {
	if s.process, err = launch.Start(s.Command(), s.Log()); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return s.process.Await(ctx, func(ctx context.Context) error {
		conn, err := pgconn.Connect(ctx, s.DSN())
		if err != nil {
			return err
		}
		return conn.Close(ctx)
	})
}

// Stop ends the server at once, without leaving processes or shared memory behind.
func (s *Server) Stop() error {
	if s.process == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	return s.process.End(ctx, syscall.SIGQUIT)
}
