package client

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// A node that is cut off from its cluster serves no stream, and its system relations are outdated. But operators
// inspect and recover a cluster on its last survivor. So the commands use such a node, but only if no other host is
// suitable. Operators often copy an application's address, with a target_session_attrs=read-write that would skip such
// a node. The commands therefore ignore that parameter for a node that is cut off.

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

// refusingCutOff returns a copy of cfg that skips the nodes which are cut off.
func refusingCutOff(cfg *pgx.ConnConfig) *pgx.ConnConfig {
	choosy := cfg.Copy()
	choosy.ValidateConnect = func(ctx context.Context, conn *pgconn.PgConn) error {
		switch {
		case isCutOff(conn):
			return errors.New("the node is cut off")
		case cfg.ValidateConnect == nil:
			return nil
		}
		return cfg.ValidateConnect(ctx, conn)
	}
	return choosy
}

// findsOnlyCutOff reports whether the only usable host is one that is cut off, which target_session_attrs would skip.
// It connects only if that parameter is set.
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
