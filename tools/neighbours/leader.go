package main

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/internal/backoff"
)

const (
	appendEvery = 10 * time.Millisecond
	// reliedOn is how long a program may rely on its 2 s lease, counted from when it sent the renewal.
	reliedOn = 1500 * time.Millisecond
	// warmUp is how long the neighbour runs before appends are timed.
	warmUp = time.Second

	claim = "CLAIM STREAM ledger FORCE WITH (renew = 'client')"
)

// outcome is what the leader has measured while one neighbour was running.
type outcome struct {
	times      []time.Duration // the latencies of its appends
	lostLeases int
	rounds     int // how many rounds the neighbour has completed
}

// percentile returns a percentile of the append latencies, in milliseconds.
func (o outcome) percentile(p int) float64 {
	return 1000 * slices.Sorted(slices.Values(o.times))[len(o.times)*p/100].Seconds()
}

// leader has one append in flight at a time, and each append renews its lease.
type leader struct {
	conn *pgx.Conn
	outcome
}

func newLeader(ctx context.Context, c *cluster) (*leader, error) {
	conn, err := pgx.Connect(ctx, c.url(leaderRole))
	return &leader{conn: conn}, err
}

// lead claims the stream, and appends for the time warmUp plus the given duration. A slow append also adds samples for
// the appends that were due meanwhile. Otherwise a pause of a second would be only one sample among hundreds
// (coordinated omission).
func (l *leader) lead(ctx context.Context, length time.Duration) error {
	if _, err := l.conn.Exec(ctx, claim); err != nil {
		return err
	}
	began := time.Now()
	for renewed := began; time.Since(began) < warmUp+length || len(l.times) == 0; {
		sent := time.Now()
		_, err := l.conn.Exec(ctx, "INSERT INTO ledger VALUES ($1)", make([]byte, 100))
		for took := time.Since(sent); took > 0 && time.Since(began) > warmUp; took -= appendEvery {
			l.times = append(l.times, took)
		}
		if _, refused := errors.AsType[*pgconn.PgError](err); refused || time.Since(renewed) > reliedOn {
			l.lostLeases++
			_, err = l.conn.Exec(ctx, claim)
			sent = time.Now()
		}
		if err != nil {
			return err
		}
		renewed = sent
		backoff.Sleep(ctx, appendEvery-time.Since(sent))
	}
	return nil
}
