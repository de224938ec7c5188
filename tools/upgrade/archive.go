package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/launch"
)

func setArchive(dir string) string {
	return "ALTER CLUSTER SET (archive = '" + strings.ReplaceAll(dir, "'", "''") + "')"
}

// refusesNewFormats checks that an upgraded node refuses what the others cannot read yet, and says why.
func refusesNewFormats(ctx context.Context, n *launch.Node, archive string) error {
	conn, err := pgx.Connect(ctx, dsn(n))
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	var version state.ClusterVersion
	if err := conn.QueryRow(ctx, "SELECT min(cluster_version) FROM walle.nodes").Scan(&version); err != nil {
		return err
	}
	statement := setArchive(archive)
	if version >= state.Version7 {
		statement = "CREATE STREAM relayed (k int) WITH (writers = 'any', key = 'k', retries = 'row')"
	}
	_, err = conn.Exec(ctx, statement)
	if refusal, ok := errors.AsType[*pgconn.PgError](err); !ok || refusal.Code != "0A000" || !strings.HasPrefix(refusal.Hint, "Upgrade ") {
		return fmt.Errorf("%s does not refuse %q with the nodes to upgrade: %v", n.Name, statement, err)
	}
	return nil
}

// evict moves all entries of the writers to an archive, and returns once no replica has them. The load must be stopped.
func (l *load) evict(ctx context.Context, dir string) error {
	return l.session(ctx, func(conn *pgx.Conn) error {
		statements := []string{setArchive(dir)}
		for i := range writers {
			statements = append(statements, "ALTER STREAM "+writerStream(i)+" SET (local_retention = '1ms')")
		}
		for _, sql := range statements {
			if _, err := conn.Exec(ctx, sql); err != nil {
				return fmt.Errorf("%s: %w", sql, err)
			}
		}
		return await(ctx, "the entries are evicted", func(ctx context.Context) error { return l.evicted(ctx, conn) })
	})
}

func (l *load) evicted(ctx context.Context, conn *pgx.Conn) error {
	for i, acked := range l.acked {
		var first int
		const query = "SELECT min(coalesce(first, 0)) FROM walle.replicas WHERE stream = $1"
		if err := conn.QueryRow(ctx, query, writerStream(i)).Scan(&first); err != nil {
			return err
		}
		if first < len(acked) {
			return fmt.Errorf("a replica of %s begins with entry %d of %d", writerStream(i), first, len(acked))
		}
	}
	return nil
}
