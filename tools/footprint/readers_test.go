package footprint

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/walle-log/walle/tools/rig"
)

// A reader reads the wanted rows of a table until its session ends, and counts them.
type reader func(ctx context.Context, conn *pgx.Conn, table string, read *atomic.Int64) error

// follow gives each table a reader, and fills the tables. The readers are still waiting for more when it returns.
func (tr *trial) follow(settings map[string]string, r reader) {
	var read atomic.Int64
	var running sync.WaitGroup
	ctx, fail := context.WithCancelCause(tr.ctx)
	tr.t.Cleanup(func() { fail(nil) })
	for i, table := range tr.tableNames() {
		conn := tr.connect(i+1, settings)
		running.Go(func() { fail(fmt.Errorf("the reader of %s has ended: %w", table, r(ctx, conn, table, &read))) })
	}
	tr.t.Cleanup(running.Wait) // before the sessions are closed
	await := func(rows int) {
		for last, moved := int64(0), time.Now(); read.Load() != int64(rows*tr.tables); time.Sleep(20 * time.Millisecond) {
			tr.must(context.Cause(ctx))
			if now := read.Load(); now != last {
				last, moved = now, time.Now()
			} else if time.Since(moved) > rig.Patience {
				tr.t.Fatalf("the readers have stopped at %d of %d rows", now, rows*tr.tables)
			}
		}
	}
	await(1)
	tr.begin()
	tr.fill()
	await(1 + tr.rows)
}

func followTails(tr *trial) {
	tr.create(keyedStream)
	tr.follow(nil, func(ctx context.Context, conn *pgx.Conn, table string, read *atomic.Int64) error {
		rows, _ := conn.Query(ctx, "TAIL STREAM "+table+" FROM 1 WHERE kind = 'wanted'")
		for rows.Next() {
			read.Add(1)
		}
		return rows.Err()
	})
}

func followSlots(tr *trial) {
	tr.create(plainTable, "SELECT pg_create_logical_replication_slot('@_slot', 'pgoutput')")
	tr.follow(map[string]string{"replication": "database"}, func(ctx context.Context, conn *pgx.Conn, table string, read *atomic.Int64) error {
		wire := conn.PgConn().Frontend()
		wire.Send(&pgproto3.Query{
			String: fmt.Sprintf("START_REPLICATION SLOT %[1]s_slot LOGICAL 0/0 (proto_version '1', publication_names '%[1]s')", table),
		})
		err := wire.Flush()
		for err == nil {
			var message pgproto3.BackendMessage
			message, err = conn.PgConn().ReceiveMessage(ctx)
			switch m := message.(type) {
			case *pgproto3.ErrorResponse:
				err = pgconn.ErrorResponseToPgError(m)
			case *pgproto3.CopyData:
				const header = 25 // of XLogData
				if m.Data[0] == 'w' && m.Data[header] == 'I' {
					read.Add(1)
				}
			}
		}
		return err
	})
}

const createWorkers = "CREATE CONSUMER @_jobs ON @ WITH (readers = 'any', timeout = '1h') WHERE kind = 'wanted'"

// receive returns the receipts of some jobs.
func receive(ctx context.Context, conn *pgx.Conn, table string, limit int) ([]string, error) {
	rows, _ := conn.Query(ctx, fmt.Sprintf("RECEIVE delivery.receipt, id, data FROM %s_jobs LIMIT %d WAIT '5s'", table, limit))
	return pgx.CollectRows(rows, func(row pgx.CollectableRow) (receipt string, err error) {
		err = row.Scan(&receipt, nil, nil)
		return receipt, err
	})
}

// acknowledge finishes jobs. Like a worker, it repeats a statement whose outcome is unknown.
func acknowledge(ctx context.Context, conn *pgx.Conn, table string, receipts []string) error {
	return rig.Retry(ctx, rig.Patience, func(ctx context.Context) error {
		_, err := conn.Exec(ctx, "ACK CONSUMER "+table+"_jobs RECEIPTS $1", receipts)
		if err != nil && !isPassing(err) {
			return errors.Join(rig.ErrWrong, err)
		}
		return err
	})
}

func isPassing(err error) bool { return rig.Code(err) == "08007" || rig.Code(err) == "57P03" }

// work is the reader of a consumer with workers.
func work(ctx context.Context, conn *pgx.Conn, table string, read *atomic.Int64) error {
	for {
		receipts, err := receive(ctx, conn, table, 10_000)
		if len(receipts) > 0 {
			err = acknowledge(ctx, conn, table, receipts)
			read.Add(int64(len(receipts)))
		}
		if err != nil && !isPassing(err) {
			return err
		}
	}
}

func workOffJobs(tr *trial) {
	tr.create(keyedStream, createWorkers)
	tr.follow(nil, work)
}
