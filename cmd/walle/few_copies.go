package main

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// fewCopies is a stream that has lost copies, and has not got them back yet.
type fewCopies struct {
	Stream         string
	Copies, Factor int
}

// withFewCopies lists such streams, the catalog among them. A node of an earlier release names none.
func withFewCopies(ctx context.Context, conn *pgx.Conn) ([]fewCopies, error) {
	rows, _ := conn.Query(ctx, "SELECT stream, coalesce(copies, 0), replication_factor FROM walle.changes WHERE coalesce(copies, 0) < replication_factor ORDER BY stream")
	list, err := pgx.CollectRows(rows, pgx.RowToStructByPos[fewCopies])
	if isTold(err, undefinedColumn) || isTold(err, undefinedTable) {
		return nil, nil
	}
	return list, err
}

// The SQLSTATEs that commands tell apart.
const (
	undefinedColumn  = "42703"
	undefinedTable   = "42P01"
	cannotConnectNow = "57P03"
	dataCorrupted    = "XX001"
)

// isTold reports whether err is an error of the server with this SQLSTATE.
func isTold(err error, code string) bool {
	told, ok := errors.AsType[*pgconn.PgError](err)
	return ok && told.Code == code
}
