package main

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/internal/backoff"
)

// patience is how long anything may take, on a slow machine too.
const patience = 10 * time.Minute

// session connects, and calls do.
func session(ctx context.Context, dsn string, do func(*pgx.Conn) error) error {
	conn, err := pgx.Connect(ctx, dsn)
	if err != nil {
		return err
	}
	defer conn.Close(context.Background())
	return do(conn)
}

// execute runs statements in a new session.
func execute(ctx context.Context, dsn string, statements ...string) error {
	return session(ctx, dsn, func(conn *pgx.Conn) error {
		for _, sql := range statements {
			if _, err := conn.Exec(ctx, sql); err != nil {
				return fmt.Errorf("%s: %w", sql, err)
			}
		}
		return nil
	})
}

// ask returns the one value of a query.
func ask[T any](ctx context.Context, dsn, sql string) (value T, err error) {
	err = session(ctx, dsn, func(conn *pgx.Conn) error { return conn.QueryRow(ctx, sql).Scan(&value) })
	return value, err
}

// await repeats a query until it is true.
func await(ctx context.Context, dsn, sql string) error {
	return retry(ctx, func() error {
		holds, err := ask[bool](ctx, dsn, sql)
		if err == nil && !holds {
			err = fmt.Errorf("still false: %s", sql)
		}
		return err
	})
}

// retry calls try until it returns nil, or patience has run out.
func retry(ctx context.Context, try func() error) error {
	for began := time.Now(); ; {
		err := try()
		if err == nil || time.Since(began) > patience || !backoff.Sleep(ctx, 100*time.Millisecond+time.Since(began)/20) {
			return err
		}
	}
}
