package bench

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"
)

// jobs is a load in which workers on all nodes receive and acknowledge a backlog in batches.
type jobs struct{ ordered bool }

func (l jobs) newQueue(ctx context.Context, s *site, p params) (queue, error) {
	switch {
	case l.ordered:
		return s.newQueue(ctx, p, byKey)
	case p.scheduled > 0:
		return s.newScheduledQueue(ctx, p)
	}
	return s.newQueue(ctx, p, unordered)
}

func (l jobs) prepare(ctx context.Context, s *site, p params) (work, error) {
	q, err := l.newQueue(ctx, s, p)
	if err != nil {
		return nil, err
	}
	if !l.ordered {
		p.stuck = 0
	}
	if err := q.fill(ctx, p); err != nil {
		return nil, err
	}
	var done atomic.Int64
	return func(ctx context.Context, r *recorder) error {
		return q.each(ctx, func(ctx context.Context, conn *pgx.Conn) error {
			for ctx.Err() == nil && done.Load() < int64(p.entries) && r.take(1) == 1 {
				start := r.now()
				b, err := q.receive(ctx, conn, p.batch, 20*time.Millisecond)
				if err := cmp.Or(err, q.acknowledge(ctx, conn, b)); err != nil {
					return err
				}
				if len(b.receipts) == 0 {
					r.giveBack(1)
					continue
				}
				r.record(r.now(), op{start, len(b.receipts), b.bytes})
				if done.Add(int64(len(b.receipts))) == int64(p.entries) {
					r.note("all --entries were done early")
				}
			}
			return nil
		})
	}, nil
}

// filtered is a load that reads through a backlog with a new consumer in each round. The consumer's filter matches one
// entry in a thousand, and also the last entry.
type filtered struct{}

func (filtered) prepare(ctx context.Context, s *site, p params) (work, error) {
	p.workers, p.stuck, p.keys = 0, 0, 1000
	q, err := s.newQueue(ctx, p, unordered)
	if err != nil {
		return nil, err
	}
	stream := q.name
	return func(ctx context.Context, r *recorder) error {
		for round := 1; r.take(1) == 1; round++ {
			const create = "CREATE CONSUMER %s ON %s WITH (readers = 'any') WHERE id = %d"
			q.name = fmt.Sprint(stream, "_", round)
			if _, err := q.conn.Exec(ctx, fmt.Sprintf(create, q.name, stream, (p.entries-1)%p.keys)); err != nil {
				return err
			}
			for left := p.entries; left > 0; {
				start := r.now()
				b, err := q.receive(ctx, q.conn, p.batch, time.Hour)
				if err := cmp.Or(err, q.acknowledge(ctx, q.conn, b)); err != nil {
					return err
				}
				passed := min(left, len(b.ids)*p.keys)
				r.record(r.now(), op{start: start, entries: passed})
				left -= passed
			}
		}
		return nil
	}, q.fill(ctx, p)
}

// pickup appends one entry at a time while all workers wait. Each entry holds the time at which it was sent.
type pickup struct{}

func (pickup) prepare(ctx context.Context, s *site, p params) (work, error) {
	q, err := s.newQueue(ctx, p, unordered)
	if err != nil {
		return nil, err
	}
	data, done := newPayloads(p.size, 1), make(chan error, p.workers+1)
	appending := func(ctx context.Context, r *recorder) (err error) {
		for err == nil && r.take(1) == 1 {
			const insert = "INSERT INTO %s (id, data) VALUES ($1, $2)"
			if _, err := q.conn.Exec(context.WithoutCancel(ctx), fmt.Sprintf(insert, q.name), int64(r.now()), data.next()); err != nil {
				return err
			}
			select {
			case err = <-done:
			case <-ctx.Done():
				return nil
			}
		}
		return err
	}
	return alongside(appending, func(ctx context.Context, r *recorder) error {
		done <- q.each(ctx, func(ctx context.Context, conn *pgx.Conn) error {
			for {
				b, err := q.receive(ctx, conn, 1, time.Hour)
				if err != nil {
					return err
				}
				if len(b.receipts) > 0 {
					r.record(r.now(), op{time.Duration(b.ids[0]), 1, b.bytes})
					done <- q.acknowledge(ctx, conn, b)
				}
			}
		})
		return nil
	}), nil
}

// waiting is a load of workers that wait on an empty stream. It notes what they cost.
type waiting struct{}

func (waiting) prepare(ctx context.Context, s *site, p params) (work, error) {
	q, err := s.newQueue(ctx, p, unordered)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, r *recorder) error {
		before := usageOf(s.demo)
		err := q.each(ctx, func(ctx context.Context, conn *pgx.Conn) error {
			for r.take(1) == 1 {
				if _, err := q.receive(ctx, conn, p.batch, cmp.Or(p.pause, 5*time.Second)); err != nil {
					return err
				}
				r.record(r.now(), op{start: unmeasured, entries: 1})
			}
			return nil
		})
		after, written := usageOf(s.demo), uint64(0)
		for i, n := range after.dirtied {
			written += n - before.dirtied[i]
		}
		if after.nodes > 0 {
			r.note("the nodes wrote %d bytes, and used %.0f %% of a processor", written, 100*(after.nodes-before.nodes)/r.now().Seconds())
		}
		return err
	}, nil
}

// queue is a shared stream and its consumer, which have the same name.
type queue struct {
	name    string
	conn    *pgx.Conn // appends
	workers []*pgx.Conn
}

// queueKind holds the columns and options that a kind of queue has in addition to those of a plain queue.
type queueKind struct{ columns, stream, consumer string }

var (
	unordered = queueKind{}
	byKey     = queueKind{stream: ", key = 'id'"}
	byDueTime = queueKind{columns: "run_at timestamptz, ", consumer: ", due = 'run_at'"}
)

func (s *site) newQueue(ctx context.Context, p params, kind queueKind) (q queue, err error) {
	definition := fmt.Sprintf("(%sid bigint, data bytea) WITH (writers = 'any'%s)", kind.columns, kind.stream)
	if q.name, err = s.sharedStream(ctx, definition); err != nil {
		return q, err
	}
	conns := make([]*pgx.Conn, 1+p.workers)
	for i := range conns {
		if conns[i], err = s.connect(ctx, i); err != nil {
			return q, err
		}
	}
	q.conn, q.workers = conns[0], conns[1:]
	const create = "CREATE CONSUMER %[1]s ON %[1]s WITH (readers = 'any', timeout = '1d'%s)"
	if _, err := q.conn.Exec(ctx, fmt.Sprintf(create, q.name, kind.consumer)); err != nil {
		return q, err
	}
	_, err = q.receive(ctx, q.conn, 1, 0) // starts the dispatcher
	return q, err
}

// fill appends --stuck entries with one key, and then the entries of the other keys. It receives the first entry and
// never acknowledges it, so that the rest of that key's entries are stuck behind it.
func (q queue) fill(ctx context.Context, p params) error {
	data := newPayloads(p.size, 2)
	rows := pgx.CopyFromSlice(p.stuck+p.entries, func(i int) ([]any, error) {
		if i < p.stuck {
			return []any{-1, data.next()}, nil
		}
		return []any{i % p.keys, data.next()}, nil
	})
	if _, err := q.conn.CopyFrom(ctx, pgx.Identifier{q.name}, []string{"id", "data"}, rows); err != nil || p.stuck == 0 {
		return err
	}
	_, err := q.receive(ctx, q.conn, 1, time.Hour)
	return err
}

// each runs all workers until one fails. The end of ctx interrupts their statements, and that does not count as a
// failure.
func (q queue) each(ctx context.Context, worker func(context.Context, *pgx.Conn) error) error {
	g, running := errgroup.WithContext(ctx)
	for _, conn := range q.workers {
		g.Go(func() error { return worker(running, conn) })
	}
	if err := g.Wait(); ctx.Err() == nil {
		return err
	}
	return nil
}

// received is the result of a RECEIVE.
type received struct {
	receipts []string
	bytes    int
	ids      []int64
}

func (q queue) receive(ctx context.Context, conn *pgx.Conn, limit int, wait time.Duration) (b received, err error) {
	rows, _ := conn.Query(ctx, "RECEIVE FROM "+q.name+" LIMIT $1 WAIT $2", limit, wait) // Err returns the error
	for rows.Next() {
		values := rows.RawValues()
		values = values[len(values)-4:] // id, data, attempt, receipt
		b.ids = append(b.ids, int64(binary.BigEndian.Uint64(values[0])))
		b.bytes += len(values[1])
		b.receipts = append(b.receipts, string(values[3]))
	}
	return b, rows.Err()
}

func (q queue) acknowledge(ctx context.Context, conn *pgx.Conn, b received) error {
	if len(b.receipts) == 0 {
		return nil
	}
	var reason string
	err := conn.QueryRow(ctx, "ACK CONSUMER "+q.name+" RECEIPTS $1", b.receipts).Scan(nil, nil, &reason)
	if err == pgx.ErrNoRows {
		return nil
	}
	return cmp.Or(err, fmt.Errorf("a receipt did not count: %s", reason))
}
