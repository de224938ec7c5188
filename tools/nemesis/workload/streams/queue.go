package streams

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/tools/nemesis/campaign"
	"github.com/walle-log/walle/tools/nemesis/history"
	"github.com/walle-log/walle/tools/rig"
)

// A queue is a consumer with workers, and its record.
type queue struct {
	*history.Queue
	stream   *stream
	progress *campaign.Progress
}

const (
	workers     = 3 // the number of workers for each queue
	workTimeout = time.Second
)

// judge finishes what the queue still delivers, and checks its record. The stream's log must no longer change.
func (q *queue) judge(ctx context.Context, conn *pgx.Conn) error {
	last := &worker{run: q.stream.run, queue: q, who: "last worker", conn: conn}
	drained := last.drain(ctx)
	left, err := q.remains(ctx, conn)
	if err := cmp.Or(drained, err); err != nil {
		return fmt.Errorf("consumer %s does not finish: %w", q.Name, err)
	}
	q.Check(left)
	last.run.Say("%s: the deliveries of %d entries are checked; %d are parked", q.Name, len(left.Keys), len(left.Parked))
	return nil
}

// remains returns what is left in the queue. It returns an error while the queue has more to deliver.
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
	left.Keys, err = rig.Texts(ctx, conn, fmt.Sprintf("SELECT %s FROM %s ORDER BY entry_id", key, q.stream.Name))
	return left, err
}
