package client

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// A node that is cut off poses as read-only, so target_session_attrs=read-write skips it. But operators copy the address
// from their applications, and the last survivor of a cluster is where they inspect and recover it. So the commands
// accept such a node if no other host suits.

// isCutOff reports whether the node was cut off when a session began. Only such a node omits in_hot_standby.
func isCutOff(conn *pgconn.PgConn) bool { return conn.ParameterStatus("in_hot_standby") == "" }

// hasSkippedReadOnly reports whether target_session_attrs has rejected one of the hosts as read-only.
func hasSkippedReadOnly(err error) bool { return errors.Is(err, pgconn.ErrReadOnlyConnection) }

// acceptingCutOff returns a copy of cfg whose target_session_attrs does not apply to a node that is cut off.
func acceptingCutOff(cfg *pgx.ConnConfig) *pgx.ConnConfig {
	lenient := cfg.Copy()
	lenient.ValidateConnect = func(ctx context.Context, conn *pgconn.PgConn) error {
		if isCutOff(conn) {
			return nil
		}
		return cfg.ValidateConnect(ctx, conn)
	}
	return lenient
}

// findsOnlyCutOff reports whether target_session_attrs leaves no host but one that is cut off. It connects only if that
// parameter is set.
func (f Flags) findsOnlyCutOff(ctx context.Context) bool {
	ignore := func(string) {}
	cfg, err := f.PsqlConfig(ignore, ignore)
	if err != nil || cfg.ValidateConnect == nil {
		return false
	}
	conn, err := Connect(ctx, cfg)
	if err != nil {
		return false
	}
	defer conn.Close(ctx)
	return isCutOff(conn.PgConn())
}
