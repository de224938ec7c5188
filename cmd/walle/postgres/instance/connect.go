package instance

import (
	"context"
	"fmt"
	"maps"
	"net"
	"os/exec"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

func quoted(value string) string {
	return "'" + strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(value) + "'"
}

// local returns the connection string for a socket in the private directory.
func (in *Instance) local(port int) string {
	return fmt.Sprintf("host=%s port=%d user=%s dbname=postgres sslmode=disable", quoted(in.private), port, quoted(in.Superuser))
}

// remote returns the connection string for another server.
func (in *Instance) remote(address string) string {
	host, port, _ := net.SplitHostPort(address)
	return fmt.Sprintf("host=%s port=%s user=%s dbname=postgres sslmode=prefer connect_timeout=5 %s",
		quoted(host), quoted(port), quoted(in.Superuser), in.RewindOptions)
}

// clientCommand returns a program that connects as the superuser.
func (in *Instance) clientCommand(ctx context.Context, name string, args ...string) *exec.Cmd {
	cmd := in.Programs.command(ctx, name, args...)
	if password := in.Password(); password != "" {
		cmd.Env = append(cmd.Env, "PGPASSWORD="+password)
	}
	return cmd
}

// ConnectTo opens a session on another server.
func (in *Instance) ConnectTo(ctx context.Context, address string) (*pgconn.PgConn, error) {
	return in.connect(ctx, in.remote(address), nil)
}

// connect overrides libpq's variables, which are meant for WALLE, and the settings of the role and the database.
func (in *Instance) connect(ctx context.Context, connString string, params map[string]string) (*pgconn.PgConn, error) {
	cfg, err := pgconn.ParseConfig(
		"password='' sslcert='' sslkey='' sslrootcert='' channel_binding=prefer target_session_attrs=any " + connString)
	if err != nil {
		return nil, err
	}
	if password := in.Password(); password != "" {
		cfg.Password = password
	}
	cfg.RuntimeParams = map[string]string{
		"application_name": "walle postgres", "search_path": "pg_catalog", "synchronous_commit": "on",
		"statement_timeout": "0", "idle_session_timeout": "0", "wal_sender_timeout": "0",
		"default_transaction_isolation": "read committed", // a standby refuses serializable
	}
	maps.Copy(cfg.RuntimeParams, params)
	return pgconn.ConnectConfig(ctx, cfg)
}
