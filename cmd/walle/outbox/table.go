package outbox

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/walle-log/walle/cmd/walle/outbox/relay"
	"github.com/walle-log/walle/internal/pghost"
	"github.com/walle-log/walle/internal/quote"
)

// A table is the relay.Table in a real PostgreSQL. It keeps nothing in the server's session between transactions, so
// it works through a pooler.
type table struct {
	shape
	conn    *pgx.Conn
	timeout time.Duration
	warning string // the last warning from the server

	// The method inspect sets the following fields.
	server          string // the result of serverID
	hasState        bool   // the state table exists
	found           record
	hasUnpairedRows bool // the table has rows, and no record of a stream

	stateID string // the id of the state's row; empty if there is none
	seen    string // the state as it was last loaded or written
	sendsID bool   // as in storedState
	mapping        // of new batches

	limit    int           // the maximum number of rows for the next Peek
	peeked   int           // rows of the last Peek
	checked  string        // the oid[] of the tables that the last Peek has checked
	hasMore  bool          // the last Peek may have left rows behind
	peekTime time.Duration // how long the last Peek took to search for rows
}

// beginFormat begins every transaction, and overrides the defaults of the role and the database.
//
// With one snapshot, a DELETE of a range of ids finds exactly the rows that were read, or fails. The idle timeout
// frees the state's row if this process freezes. Statistics say little about a table that is mostly empty, so the planner
// is told to use the index.
const beginFormat = `BEGIN ISOLATION LEVEL REPEATABLE READ;
SET LOCAL synchronous_commit = on; SET LOCAL client_min_messages = warning; SET LOCAL row_security = off;
SET LOCAL statement_timeout = %[1]d; SET LOCAL idle_in_transaction_session_timeout = %[1]d;
SET LOCAL DateStyle = ISO; SET LOCAL IntervalStyle = postgres; SET LOCAL TimeZone = 'UTC';
SET LOCAL extra_float_digits = 3; SET LOCAL bytea_output = hex;
SET LOCAL enable_seqscan = off; SET LOCAL enable_bitmapscan = off; SET LOCAL jit = off`

func beginSQL(timeout time.Duration) string { return fmt.Sprintf(beginFormat, timeout.Milliseconds()) }

// yieldLocks makes the relay stop waiting for a lock long before PostgreSQL would detect this deadlock, and perhaps
// abort the migration:
//
//  1. The migration updates the waiting rows, or locks a partition or the state table.
//  2. The relay locks the outbox, and waits for the migration.
//  3. The migration alters the outbox, and waits for the relay.
const yieldLocks = "SET LOCAL lock_timeout = '200ms'"

// lockSQL takes the lock that a DELETE needs, before the transaction has a snapshot or any other lock. So the relay can
// simply wait for most migrations. The second LOCK is for partitions.
func (t *table) lockSQL() string {
	return fmt.Sprintf("LOCK ONLY %s IN ROW EXCLUSIVE MODE; %s; LOCK %[1]s IN ROW EXCLUSIVE MODE", t.name, yieldLocks)
}

// openTable connects and inspects. It writes nothing.
func openTable(ctx context.Context, cfg *pgx.ConnConfig, name string, timeout time.Duration) (_ *table, err error) {
	t := &table{timeout: timeout, limit: 4}
	cfg = pghost.Reread(cfg)
	cfg.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) {
		if n.SeverityUnlocalized == "WARNING" {
			t.warning = n.Message
		}
	}
	if t.conn, err = pgx.ConnectConfig(ctx, cfg); err != nil {
		return nil, at("PostgreSQL", err)
	}
	if err := t.inspect(name); err != nil {
		t.close()
		return nil, err
	}
	return t, nil
}

// inspect checks the outbox and its state table, in one snapshot.
func (t *table) inspect(name string) error {
	return t.transact(func(ctx context.Context) (err error) {
		if _, err := t.conn.Exec(ctx, yieldLocks); err != nil {
			return err
		}
		if t.shape, err = inspect(ctx, t.conn, name); err != nil {
			return err
		}
		if t.found, t.hasState, err = t.inspectState(ctx, t.conn); err != nil {
			return err
		}
		t.stateID, t.sendsID = t.found.id, t.found.state.SendsID
		return t.conn.QueryRow(ctx, "SELECT "+serverID+", $1 AND EXISTS (TABLE "+t.name+")", t.found.state.Stream == "").
			Scan(&t.server, &t.hasUnpairedRows)
	})
}

// do runs one step within the timeout. A signal does not interrupt it, so a relay finishes its batch.
func (t *table) do(step func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), t.timeout)
	defer cancel()
	return at("PostgreSQL", step(ctx))
}

func (t *table) close()      { _ = t.do(t.conn.Close) }
func (t *table) ping() error { return t.do(t.conn.Ping) }

// transact is like the method do, but runs the step in a transaction.
func (t *table) transact(step func(context.Context) error) error {
	return t.do(func(ctx context.Context) error {
		if _, err := t.conn.Exec(ctx, beginSQL(t.timeout)); err != nil {
			return err
		}
		if err := step(ctx); err != nil {
			_, _ = t.conn.Exec(ctx, "ROLLBACK") // if this fails, so does the next step
			return err
		}
		return t.commit(ctx)
	})
}

// commit fails unless the commit is durable. If the wait for a synchronous standby is cancelled, PostgreSQL reports
// success, and only warns.
func (t *table) commit(ctx context.Context) error {
	t.warning = ""
	_, err := t.conn.Exec(ctx, "COMMIT")
	if err == nil && t.warning != "" {
		return errors.New("a commit may not be durable: " + t.warning)
	}
	return err
}

func (t *table) Load() (relay.State, relay.Batch, error) {
	var r record
	err := t.transact(func(ctx context.Context) (err error) {
		if r, err = t.readState(ctx, t.conn); err == nil && r.id != t.stateID {
			return errStateChanged
		}
		return err
	})
	t.seen, t.sendsID = r.text, r.state.SendsID
	return r.state.State, r.batch, err
}

// Peek leaves its transaction open for Take, if it returns rows. That transaction locks no row yet, so a relay that
// freezes while it receives or stages a batch does not block its successor.
func (t *table) Peek() (batch relay.Batch, err error) {
	err = t.do(func(ctx context.Context) error {
		stray, err := t.beginUnchanged(ctx)
		if err != nil {
			return err
		}
		var c collector
		began := time.Now()
		_, err = t.conn.PgConn().CopyTo(ctx, &c, fmt.Sprintf("COPY (SELECT %s, %s FROM %s ORDER BY 1 LIMIT %d) TO STDOUT",
			quote.Delimited(t.id), columnList(t.sent), t.name, t.limit))
		if isAboutValues(err) {
			return t.blameRow(ctx, c.seen, err)
		}
		if err == nil && c.kept == 0 {
			t.peekTime = time.Since(began)
			_, err = t.conn.Exec(ctx, "COMMIT")
		} else if err == nil {
			err = t.checkIDs(ctx, c.rows, stray)
		}
		t.peeked, t.hasMore, t.limit = c.kept, c.seen == t.limit || c.kept < c.seen, c.nextLimit(t.limit)
		batch = relay.Batch{Columns: t.sent, Rows: c.rows}
		return err
	})
	return batch, err
}

// beginUnchanged begins a transaction in which the table is as this session knows it. It also checks that the state is
// unchanged, because behind a pooler an idle relay would not otherwise notice that the database was restored. It returns the
// out-of-order id that checkIDs has recorded, if any.
func (t *table) beginUnchanged(ctx context.Context) (stray *int64, err error) {
	if err := beginWith(ctx, t.conn, beginSQL(t.timeout)+"; "+t.lockSQL(), t.name, t.columns); err != nil {
		return nil, err
	}
	var writable, mine, fit bool
	err = t.conn.QueryRow(ctx, withFamily+"SELECT "+isWritable+", ("+stillOrdered+") AND "+losesNothing+
		", count(*) > 0, min(stray_id), ARRAY(SELECT member::oid FROM family)::text FROM "+t.state+" WHERE id = $4 AND state = $5::jsonb",
		t.name, t.sequence.oid, t.always, t.stateID, t.seen).Scan(&writable, &fit, &mine, &stray, &t.checked)
	switch {
	case err != nil:
		return nil, err
	case !writable:
		return nil, errFormerPrimary
	case !mine:
		return nil, errStateChanged
	case !fit:
		return nil, errAltered
	}
	return stray, nil
}

// blameRow names the row that PostgreSQL failed to send, such as one that is not valid UTF-8. The parameter others is
// the number of rows that were sent before it.
func (t *table) blameRow(ctx context.Context, others int, cause error) error {
	results, err := t.conn.PgConn().Exec(ctx,
		fmt.Sprintf("ROLLBACK; SELECT %s FROM %s ORDER BY 1 OFFSET %d LIMIT 1", quote.Delimited(t.id), t.name, others)).ReadAll()
	if err != nil || len(results[1].Rows) == 0 {
		return cause
	}
	return errBadRow(string(results[1].Rows[0][0]), cause.Error())
}

func (t *table) Save(state relay.State, batch relay.Batch) error {
	return t.transact(func(ctx context.Context) error { return t.write(ctx, state, batch) })
}

// saveSendsID writes the present state again, and keeps the stored batch.
func (t *table) saveSendsID(state relay.State) error {
	return t.transact(func(ctx context.Context) error {
		r, err := t.readState(ctx, t.conn)
		if err != nil {
			return err
		}
		return t.write(ctx, state, r.batch)
	})
}

func (t *table) Take(state relay.State, batch relay.Batch) error {
	return t.do(func(ctx context.Context) error {
		if err := t.write(ctx, state, batch); err != nil {
			return err
		}
		first, last := idOf(batch.Rows, 1), idOf(batch.Rows, t.peeked)
		// The locks do not prevent a table with rows from being attached to the outbox after the check. Statements see
		// such a table despite their snapshot, so delete only from the tables that were checked.
		deleted, err := t.conn.Exec(ctx, "DELETE FROM "+t.name+" WHERE "+quote.Delimited(t.id)+
			" BETWEEN $1 AND $2 AND tableoid = ANY ($3::oid[])", first, last, t.checked)
		if err != nil {
			return err
		}
		if deleted.RowsAffected() != int64(t.peeked) {
			return t.explainMiscount(ctx, first, last, deleted.RowsAffected())
		}
		return t.commit(ctx)
	})
}

// explainMiscount rolls back a DELETE that has found different rows than Peek, and returns the reason as an error.
func (t *table) explainMiscount(ctx context.Context, first, last string, deleted int64) error {
	if _, err := t.conn.Exec(ctx, "ROLLBACK"); err != nil {
		return err
	}
	var grown bool
	err := t.conn.QueryRow(ctx, withFamily+"SELECT bool_or(member <> ALL ($2::oid[])) IS TRUE FROM family", t.name, t.checked).Scan(&grown)
	if err != nil || grown {
		return cmp.Or[error](err, errAltered)
	}
	return &problem{
		text: fmt.Sprintf("ids %s to %s of table %s: the relay has read %d rows, and would delete %d", first, last, t.name, t.peeked, deleted),
		hint: "Make the ids unique, and drop any trigger or rule that keeps rows from being deleted.",
	}
}

// write replaces the state that this session has seen. The batch is sent in binary, which halves its size.
func (t *table) write(ctx context.Context, state relay.State, batch relay.Batch) error {
	next, _ := json.Marshal(storedState{state, t.sendsID}) // numbers and strings never fail
	columns, _ := json.Marshal(batch.Columns)
	updated, err := t.conn.PgConn().ExecParams(ctx,
		"UPDATE "+t.state+" SET batch = $1, columns = $2, first_id = nullif($3, '')::bigint, state = $4 WHERE id = $5 AND state = $6",
		[][]byte{batch.Rows, columns, []byte(idOf(batch.Rows, 1)), next, []byte(t.stateID), []byte(t.seen)},
		nil, []int16{0: pgtype.BinaryFormatCode, 5: pgtype.TextFormatCode}, nil).Close()
	if err == nil && updated.RowsAffected() != 1 {
		return errStateChanged
	}
	t.seen = string(next)
	return err
}
