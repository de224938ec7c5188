package instance

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os/exec"
	"slices"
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

// sameServer returns libpq's connection string for the server and the database of a session that was opened at
// address. The string has the session's IP address, because the name might resolve to another server the second time.
func (in *Instance) sameServer(ctx context.Context, address string, conn *pgconn.PgConn) (string, error) {
	results, err := conn.Exec(ctx, "SELECT current_database()").ReadAll()
	if err != nil {
		return "", err
	}
	source := in.remote(address) + " dbname=" + quoted(string(results[0].Rows[0][0]))
	if tcp, ok := conn.Conn().RemoteAddr().(*net.TCPAddr); ok {
		source += " hostaddr=" + tcp.AddrPort().Addr().Unmap().String()
	}
	return source, nil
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
	conn, _, err := in.login(ctx, in.remote(address), nil)
	return conn, err
}

// spareDatabase is used while the database postgres is missing or closed.
const spareDatabase = "template1"

// login opens an ordinary session. It returns spareDatabase if it had to use that database, and otherwise "".
func (in *Instance) login(ctx context.Context, connString string, params map[string]string) (*pgconn.PgConn, string, error) {
	conn, err := in.connect(ctx, connString, params)
	if !HasCode(err, "3D000", "55000") {
		return conn, "", err
	}
	conn, err = in.connect(ctx, connString+" dbname="+spareDatabase, params)
	return conn, spareDatabase, err
}

// HasCode reports whether err is from PostgreSQL, and has one of these SQLSTATEs.
func HasCode(err error, codes ...string) bool {
	refusal, ok := errors.AsType[*pgconn.PgError](err)
	return ok && slices.Contains(codes, refusal.Code)
}

// IsLoginRefused reports whether a server has rejected the role, its password, its privileges or the database.
func IsLoginRefused(err error) bool { return HasCode(err, "28000", "28P01", "42501", "3D000", "55000") }

func (in *Instance) dial(ctx context.Context) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "unix", in.socket(in.Port))
}

// libpqDefaults overrides libpq's environment variables, which are meant for the connection to WALLE.
const libpqDefaults = "password='' require_auth='' channel_binding=prefer target_session_attrs=any connect_timeout=0 " +
	"sslcert='' sslkey='' sslrootcert='' sslcertmode=allow sslnegotiation=postgres " +
	"min_protocol_version='' max_protocol_version='' "

// connect opens a connection whose settings override those of the role and the database.
func (in *Instance) connect(ctx context.Context, connString string, params map[string]string) (*pgconn.PgConn, error) {
	cfg, err := pgconn.ParseConfig(libpqDefaults + connString)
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
		// This makes a user's job that cancels long queries skip WAL senders and backups.
		"track_activities": "off",
	}
	if in.Programs.Major >= 17 {
		cfg.RuntimeParams["transaction_timeout"] = "0"
	}
	maps.Copy(cfg.RuntimeParams, params)
	return pgconn.ConnectConfig(ctx, cfg)
}
