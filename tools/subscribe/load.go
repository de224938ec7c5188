package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/internal/backoff"
)

// appendUntil appends entries at a rate until stop is closed, or entry most is reached. It makes up for each pause.
// The column n of an entry is its id times seven. It returns the last entry.
func appendUntil(ctx context.Context, dsn string, rate int, most int64, stop <-chan struct{}) (tail int64, err error) {
	const insert = `INSERT INTO events (entry_id, n, note)
		SELECT id, id * 7, 'entry ' || id FROM generate_series($1::bigint, $2::bigint) id`
	began, token, attempt := time.Now(), rand.Text(), 0
	appendAll := func(conn *pgx.Conn) error {
		attempt++
		claim := fmt.Sprintf("CLAIM STREAM events WITH (token = '%s', attempt = %d)", token, attempt)
		if err := conn.QueryRow(ctx, claim).Scan(nil, nil, nil, &tail, nil, nil); err != nil {
			return err
		}
		for tail < most && backoff.Sleep(ctx, 10*time.Millisecond) {
			select {
			case <-stop:
				return nil
			default:
			}
			due := min(int64(time.Since(began).Seconds()*float64(rate)), tail+10_000, most)
			if _, err := conn.Exec(ctx, insert, tail+1, due); err != nil {
				return err
			}
			tail = max(tail, due)
		}
		return ctx.Err()
	}
	err = retry(ctx, func() error { return session(ctx, dsn, appendAll) })
	say("%d entries were appended, %.0f a second", tail, float64(tail)/time.Since(began).Seconds())
	return tail, err
}
