// Package client connects to the nodes of a cluster in the same way as an application.
//
// Every client command registers Flags, turns them into a configuration, and passes that to Connect. No error of this
// package contains a password, and no host can make a command wait for ever.
//
// To test it: go test ./cmd/walle/internal/client
package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/internal/pghost"
)

// Timeout limits the time that one host may take to open a session, unless connect_timeout is set.
const Timeout = 5 * time.Second

// Every cluster has this database and this role.
const (
	database  = "walle"
	superuser = "walle"
)

// Connect connects to the first host of cfg that answers and is not cut off from its cluster. If there is none, it
// accepts a host that is cut off.
//
// cfg should come from Flags.Config, which gives each host its own timeout. A single deadline would be used up by the
// first host that hangs.
func Connect(ctx context.Context, cfg *pgx.ConnConfig) (*pgx.Conn, error) {
	conn, err := connectToBest(ctx, cfg)
	if err != nil {
		return nil, err
	}
	if err := pghost.CheckRelease(conn.PgConn()); err != nil {
		return nil, errors.Join(err, conn.Close(ctx))
	}
	return conn, nil
}

func connectToBest(ctx context.Context, cfg *pgx.ConnConfig) (*pgx.Conn, error) {
	cfg = pghost.Reread(cfg)
	conn, err := pgx.ConnectConfig(ctx, cfg)
	if second := pghost.WithoutCertificate(&cfg.Config, err); second != nil {
		cfg.Config = *second
		conn, err = pgx.ConnectConfig(ctx, cfg)
	}
	if hasSkippedReadOnly(err) {
		return pgx.ConnectConfig(ctx, acceptingCutOff(cfg))
	}
	if err == nil && isCutOff(conn.PgConn()) && len(pghost.List(&cfg.Config)) > 1 {
		if better, err := pgx.ConnectConfig(ctx, refusingCutOff(cfg)); err == nil {
			_ = conn.Close(ctx) // the connection is closed even after an error
			return better, nil
		}
	}
	return conn, err
}

// ForWriter returns a copy of cfg that skips the hosts which are drained.
func ForWriter(cfg *pgx.ConnConfig) *pgx.ConnConfig {
	cfg = cfg.Copy()
	if cfg.ValidateConnect == nil {
		cfg.ValidateConnect = func(_ context.Context, conn *pgconn.PgConn) error {
			if conn.ParameterStatus("in_hot_standby") == "on" {
				return errors.New("the node is drained, and takes no writers")
			}
			return nil
		}
	}
	return cfg
}

// ConnectTo connects to the node at addr, an address from walle.nodes, with the other settings of cfg. It ignores the
// database of cfg. That database name may be known only to another cluster, which relays the session to the cluster of
// this node.
func ConnectTo(ctx context.Context, cfg *pgx.ConnConfig, addr string) (*pgx.Conn, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return nil, err
	}
	other := cfg.Copy()
	pghost.Redirect(&other.Config, host, uint16(n))
	other.Database = database
	return Connect(ctx, other)
}

// ReadsAll returns an error unless the role of conn may read all streams. A role does not even see the streams that it
// may not read, so a command for the whole cluster would silently pass over them.
func ReadsAll(ctx context.Context, conn *pgx.Conn) error {
	var all bool
	err := conn.QueryRow(ctx, "SELECT pg_has_role(current_user, 'pg_read_all_data', 'USAGE')").Scan(&all)
	if err == nil && !all {
		err = fmt.Errorf("role %q must be able to read all streams: GRANT pg_read_all_data TO %s", conn.Config().User, pgx.Identifier{conn.Config().User}.Sanitize())
	}
	return Explain(err)
}
