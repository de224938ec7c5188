package client

import (
	"context"

	"github.com/jackc/pgx/v5"
)

// FewCopies is a stream that has lost copies, and has not got them back yet.
type FewCopies struct {
	Stream         string
	Copies, Factor int
}

// WithFewCopies lists the streams that lack copies, including the catalog. A node of an earlier release names none.
func WithFewCopies(ctx context.Context, conn *pgx.Conn) ([]FewCopies, error) {
	rows, _ := conn.Query(ctx, "SELECT stream, coalesce(copies, 0), replication_factor FROM walle.changes WHERE coalesce(copies, 0) < replication_factor ORDER BY stream")
	list, err := pgx.CollectRows(rows, pgx.RowToStructByPos[FewCopies])
	if code := Code(err); code == "42703" || code == "42P01" { // no such column or table
		return nil, nil
	}
	return list, err
}
