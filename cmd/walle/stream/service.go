package stream

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// HasService reports whether a stream belongs to a service. It needs no answer from the stream's members. It first
// checks that the column exists, because nodes of release 0.11 lack it, and selecting it would abort the caller's
// transaction.
func HasService(ctx context.Context, conn *pgx.Conn, name string) (has bool, err error) {
	view, err := conn.PgConn().Prepare(ctx, "", "SELECT * FROM walle.streams", nil)
	if err != nil || !slices.ContainsFunc(view.Fields, func(f pgconn.FieldDescription) bool { return f.Name == "service" }) {
		return false, err
	}
	err = conn.QueryRow(ctx, "SELECT count(service) > 0 FROM walle.streams WHERE name = "+Literal(name)).Scan(&has)
	return has, err
}
