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
	// reliedOn is the part of the lease of 2 s on which a program may rely, from when it has sent a renewal.
	reliedOn = 1500 * time.Millisecond
	// warmUp is how long the neighbour runs before appends are timed.
	warmUp = time.Second

	claim = "CLAIM STREAM ledger FORCE WITH (renew = 'client')"
)

// outcome is what the leader has seen beside one neighbour.
type outcome struct {
	times      []time.Duration // of appends
	lostLeases int
	rounds     int // that the neighbour has completed
}

// percentile is in milliseconds.
func (o outcome) percentile(p int) float64 {
	return 1000 * slices.Sorted(slices.Values(o.times))[len(o.times)*p/100].Seconds()
}

// leader has one append in flight at a time, and each of them renews its lease.
type leader struct {
	conn *pgx.Conn
	outcome
}

func newLeader(ctx context.Context, c *cluster) (*leader, error) {
	conn, err := pgx.Connect(ctx, c.url(leaderRole))
	return &leader{conn: conn}, err
}

// lead claims the stream, and appends for warmUp and length. A slow append also counts for those that were due meanwhile,
// or a pause of a second would be only one sample in hundreds.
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
