package outbox

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/pghost"
)

// An idle relay writes nothing, so no error tells it that the application has moved to another server. Each poll
// checks that its session can still write. But an open session does not notice ALTER DATABASE … SET, nor that a host
// name or a proxy now leads elsewhere. So the relay also keeps checking which server new sessions reach.

const (
	// serverID is SQL that identifies a server. Addresses would not do that behind a proxy.
	serverID   = "extract(epoch FROM pg_postmaster_start_time())::text"
	isWritable = "current_setting('transaction_read_only') = 'off'"
)

var errFormerPrimary = errors.New("the server is no longer the primary")

// watchPrimary returns errFormerPrimary once new sessions no longer find the given server to be the primary. It
// returns nil when ctx ends. A server that merely refuses connections, because it has too many, still counts as the
// primary.
func watchPrimary(ctx context.Context, database *pgx.ConnConfig, server string, every time.Duration, log *slog.Logger) error {
	for backoff.Sleep(ctx, every) {
		servers := survey(ctx, database)
		writable, reached := servers[server]
		hasRival := false
		for other, otherWritable := range servers {
			hasRival = hasRival || (other != server && otherWritable)
		}
		switch {
		case !writable && (reached || hasRival):
			return errFormerPrimary
		case hasRival:
			log.Warn("several servers of --from accept writes, and only one is relayed: stop the former primary, or make it read-only")
		}
	}
	return nil
}

// survey connects to every host. It returns the ids of the servers that answer, and whether each accepts writes.
func survey(ctx context.Context, database *pgx.ConnConfig) map[string]bool {
	servers := map[string]bool{}
	cfg := &pghost.Reread(database).Config
	cfg.ValidateConnect = func(ctx context.Context, conn *pgconn.PgConn) error {
		defer conn.Close(ctx)
		results, err := conn.Exec(ctx, "SELECT "+serverID+", "+isWritable).ReadAll()
		if err == nil {
			row := results[0].Rows[0]
			servers[string(row[0])] = string(row[1]) == "t"
		}
		return errors.New("go on with the next host")
	}
	_, _ = pgconn.ConnectConfig(ctx, cfg) // always fails, because ValidateConnect rejects every host
	return servers
}
