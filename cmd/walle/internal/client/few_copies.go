package client

import (
	"context"

	"github.com/jackc/pgx/v5"
)

// FewCopies is a stream that has lost replicas and has not regained them yet.
type FewCopies struct {
	Stream         string
	Copies, Factor int
}

// WithFewCopies lists the streams that lack copies, including the catalog.
func WithFewCopies(ctx context.Context, conn *pgx.Conn) ([]FewCopies, error) {
	rows, _ := conn.Query(ctx, "SELECT stream, coalesce(copies, 0), replication_factor FROM walle.changes WHERE coalesce(copies, 0) < replication_factor ORDER BY stream")
	return pgx.CollectRows(rows, pgx.RowToStructByPos[FewCopies])
}
