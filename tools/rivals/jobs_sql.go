package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"
)

func (w *walle) enqueue(ctx context.Context, log string, entries int) error {
	if w.old && w.holds(ctx, "SELECT min(cluster_version) >= 7 FROM walle.nodes") != nil {
		return errors.ErrUnsupported
	}
	return w.fill(ctx, log, entries, "CREATE CONSUMER {log} ON {log} WITH (readers = 'any')",
		"RECEIVE FROM {log}") // starts the dispatcher on the workers' node
}

func (w *walle) worker(ctx context.Context, log string, _ jobs) (worker, error) {
	return w.workerOf(ctx, fmt.Sprintf("RECEIVE FROM %s LIMIT %d WAIT '5s'", log, batchSize), "ACK CONSUMER "+log+" RECEIPTS $1")
}

func (p *postgresql) enqueue(ctx context.Context, log string, entries int) error {
	return p.fill(ctx, log, entries,
		"ALTER TABLE {log} ADD attempt int DEFAULT 0, ADD due timestamptz DEFAULT '-infinity'", "VACUUM ANALYZE {log}")
}

func (p *postgresql) worker(ctx context.Context, log string, load jobs) (worker, error) {
	const oldest = ` WHERE entry_id = ANY (ARRAY(
		SELECT entry_id FROM %s WHERE due < now() ORDER BY entry_id LIMIT %d FOR UPDATE SKIP LOCKED))
		RETURNING data, attempt, entry_id::text`
	batch := fmt.Sprintf(oldest, log, batchSize)
	if load.locks {
		return p.workerOf(ctx, "DELETE FROM "+log+batch, commitAndChain)
	}
	return p.workerOf(ctx, "UPDATE "+log+" SET attempt = attempt + 1, due = now() + '30s'"+batch,
		"DELETE FROM "+log+" WHERE entry_id = ANY ($1)")
}

// commitAndChain ends a batch's transaction, and begins that of the next one.
const commitAndChain = "COMMIT AND CHAIN"

// fill creates a log with the given number of entries, and then runs statements on that log.
func (c *sqlClient) fill(ctx context.Context, log string, entries int, statements ...string) error {
	if _, err := c.copyIn(ctx, log, copyText(entries, copyBytes)); err != nil {
		return err
	}
	l, err := c.connect(ctx)
	for i := 0; i < len(statements) && err == nil; i++ {
		err = l.pg.Exec(ctx, strings.ReplaceAll(statements[i], "{log}", log)).Close()
	}
	return err
}

// workerOf returns a worker that alternates between two statements: one takes a batch, and the other finishes it. If
// the second statement has a parameter, it gets the last column of the batch's rows as an array.
func (c *sqlClient) workerOf(ctx context.Context, take, finish string) (worker, error) {
	l, err := c.connect(ctx)
	if err == nil && finish == commitAndChain {
		err = l.pg.Exec(ctx, "BEGIN").Close()
	}
	if err != nil {
		return nil, err
	}
	if _, err := l.pg.Prepare(ctx, "take", take, nil); err != nil {
		return nil, err
	}
	finishing, err := l.pg.Prepare(ctx, "finish", finish, nil)
	// This spares pgconn from watching a context. The link is still closed when the original context ends.
	ctx = context.Background()
	return func() (int, error) {
		taken := l.pg.ExecPrepared(ctx, "take", nil, nil, []int16{pgproto3.BinaryFormat}).Read()
		var receipts [][]byte
		for _, row := range taken.Rows {
			receipts = append(receipts, row[len(row)-1])
		}
		args := [][]byte{fmt.Appendf(nil, "{%s}", bytes.Join(receipts, []byte(",")))}
		refused := l.pg.ExecPrepared(ctx, "finish", args[:len(finishing.ParamOIDs)], nil, nil).Read()
		return len(receipts) - len(refused.Rows), cmp.Or(taken.Err, refused.Err)
	}, err
}
