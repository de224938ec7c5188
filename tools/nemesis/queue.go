package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/tools/nemesis/history"
)

// A queue is a consumer with workers, and its record.
type queue struct {
	*history.Queue
	stream *stream
}

const (
	workers     = 3 // of each queue
	workTimeout = time.Second
)

// createQueues gives each shared stream a queue.
func (r *run) createQueues(ctx context.Context) error {
	for _, c := range r.consumers {
		q := &queue{&history.Queue{Name: c.stream.Name + "_workers", Timeout: workTimeout}, c.stream}
		r.queues = append(r.queues, q)
		sql := fmt.Sprintf("CREATE CONSUMER IF NOT EXISTS %s ON %s WITH (readers = 'any', timeout = '%dms', retry_delay = '10ms')",
			q.Name, q.stream.Name, workTimeout.Milliseconds())
		if err := r.cluster.await(ctx, r.cluster.nodes[0], sql); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) startWorkers(ctx context.Context, living *sync.WaitGroup) {
	for i, q := range r.queues {
		for j := range workers {
			w := &worker{run: r, queue: q, who: fmt.Sprint("worker ", j+1)}
			w.rand = rand.New(rand.NewPCG(r.cfg.seed, uint64(2070+100*i+j)))
			living.Go(func() { w.live(ctx) })
		}
	}
}

// judgeQueues finishes what each queue still delivers, and checks its record. The streams must be settled.
func (r *run) judgeQueues(ctx context.Context) {
	for _, q := range r.queues {
		var left history.Remains
		err := r.retry(ctx, func(ctx context.Context) error {
			return r.with(ctx, r.cluster.members()[0], func(conn *pgx.Conn) (err error) {
				last := &worker{run: r, queue: q, who: "last worker", conn: conn}
				if err := last.drain(ctx); err != nil {
					return err
				}
				left, err = q.remains(ctx, conn)
				return err
			})
		})
		if err != nil {
			r.fail("consumer %s does not finish: %v", q.Name, err)
			continue
		}
		q.Check(left)
		r.say("consumer %s: the deliveries of %d entries are checked; %d are parked", q.Name, len(left.Keys), len(left.Parked))
	}
}

// remains fails while the queue has more to deliver.
func (q *queue) remains(ctx context.Context, conn *pgx.Conn) (left history.Remains, err error) {
	const state = `SELECT in_flight + delayed = 0 AND oldest_waiting_at IS NULL,
		ARRAY(SELECT entry_id FROM walle.deliveries WHERE consumer = $1 AND state = 'parked')
		FROM walle.consumers WHERE name = $1`
	var finished bool
	if err := conn.QueryRow(ctx, state, q.Name).Scan(&finished, &left.Parked); err != nil {
		return left, err
	}
	if !finished {
		return left, errors.New("entries are still waiting")
	}
	key := "''"
	if q.stream.keyed {
		key = "cart"
	}
	left.Keys, err = texts(ctx, conn, fmt.Sprintf("SELECT %s FROM %s ORDER BY entry_id", key, q.stream.Name))
	return left, err
}
