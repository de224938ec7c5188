package outbox

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/walle-log/walle/cmd/walle/client"
	"github.com/walle-log/walle/cmd/walle/outbox/relay"
	"github.com/walle-log/walle/internal/quote"
)

// A table is the relay.Table in a real PostgreSQL. It keeps nothing in the server's session between transactions, so
// it works through a pooler.
type table struct {
	shape
	conn    *pgx.Conn
	timeout time.Duration
	warning string // the last one from the server

	stateID string   // tells this table from one of the same name in another database
	seen    string   // the state as it was last loaded or written
	sent    []string // the columns of new batches

	limit    int           // of rows, for the next Peek
	peeked   int           // rows of the last Peek
	hasMore  bool          // it may have left rows behind
	peekTime time.Duration // how long it has searched for them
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

// createState makes the state table with its one row. A batch lives too briefly to be worth compressing.
const createState = `CREATE TABLE %[1]s (
	id text PRIMARY KEY DEFAULT left(gen_random_uuid()::text, 8),
	state jsonb NOT NULL DEFAULT '{}',
	first_id bigint,
	stray_id bigint,
	columns jsonb,
	batch bytea);
ALTER TABLE %[1]s ALTER batch SET STORAGE EXTERNAL;
COMMENT ON TABLE %[1]s IS 'The state of walle outbox. It may hold rows that are not in the stream yet.';
INSERT INTO %[1]s DEFAULT VALUES`

func openTable(ctx context.Context, cfg *pgx.ConnConfig, name string, timeout time.Duration) (_ *table, err error) {
	t := &table{timeout: timeout, limit: 4}
	cfg = cfg.Copy()
	cfg.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) {
		if n.SeverityUnlocalized == "WARNING" {
			t.warning = n.Message
		}
	}
	if t.conn, err = pgx.ConnectConfig(ctx, cfg); err != nil {
		return nil, at("PostgreSQL", err)
	}
	err = t.do(func(ctx context.Context) (err error) {
		if t.shape, err = inspect(ctx, t.conn, name); err != nil {
			return err
		}
		return t.ensureState(ctx)
	})
	if err != nil {
		t.close()
		return nil, err
	}
	return t, nil
}

// do runs one step within the timeout. A signal does not interrupt it, so a relay finishes its batch.
func (t *table) do(step func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), t.timeout)
	defer cancel()
	return at("PostgreSQL", step(ctx))
}

func (t *table) close()      { _ = t.do(t.conn.Close) }
func (t *table) ping() error { return t.do(t.conn.Ping) }

// match chooses the columns of new batches. It inspects the table again, which may have changed while the relay stood by.
func (t *table) match(s *stream) error {
	return t.do(func(ctx context.Context) (err error) {
		if t.shape, err = inspect(ctx, t.conn, t.name); err != nil {
			return err
		}
		t.sent, err = matchColumns(t.shape, s.name, s.columns)
		return err
	})
}

func (t *table) ensureState(ctx context.Context) error {
	var exists bool
	if err := t.conn.QueryRow(ctx, "SELECT to_regclass($1) IS NOT NULL", t.state).Scan(&exists); err != nil || exists {
		return err
	}
	_, err := t.conn.Exec(ctx, beginSQL(t.timeout)+"; "+fmt.Sprintf(createState, t.state))
	switch client.Code(err) {
	case codeDenied:
		return &problem{text: fmt.Sprintf("role %s may not create the state table %s", t.role, t.state),
			hint: fmt.Sprintf("Only the first start needs this. In PostgreSQL, run: GRANT CREATE ON SCHEMA %s TO %s", t.schema, t.role)}
	case codeDuplicate, codeTableExists, codeTypeExists:
		return fmt.Errorf("another relay may just have created the state table: %v", err)
	}
	if err != nil {
		return err
	}
	return t.commit(ctx)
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

func (t *table) Load() (state relay.State, batch relay.Batch, err error) {
	err = t.do(func(ctx context.Context) error {
		if _, err := t.conn.Exec(ctx, beginSQL(t.timeout)); err != nil {
			return err
		}
		rows, _ := t.conn.Query(ctx, "SELECT id, state::text, state, columns, batch FROM "+t.state)
		_, err := pgx.CollectExactlyOneRow(rows, func(row pgx.CollectableRow) (any, error) {
			return nil, row.Scan(&t.stateID, &t.seen, &state, &batch.Columns, &batch.Rows)
		})
		if errors.Is(err, pgx.ErrNoRows) || errors.Is(err, pgx.ErrTooManyRows) || client.Code(err) == codeNoColumn {
			return &problem{text: fmt.Sprintf("table %s is not a relay's state, which is one row", t.state),
				hint: "Rename or drop it. The relay then creates a new one."}
		}
		if err != nil {
			return err
		}
		return t.commit(ctx)
	})
	return state, batch, err
}

// Peek leaves its transaction open for Take, if it returns rows. That transaction locks no row yet, so a relay that
// freezes while it receives or stages a batch does not block its successor.
func (t *table) Peek() (batch relay.Batch, err error) {
	err = t.do(func(ctx context.Context) error {
		if err := t.beginUnchanged(ctx); err != nil {
			return err
		}
		var c collector
		began := time.Now()
		_, err := t.conn.PgConn().CopyTo(ctx, &c, fmt.Sprintf("COPY (SELECT %s, %s FROM %s ORDER BY 1 LIMIT %d) TO STDOUT",
			quote.Delimited(t.id), columnList(t.sent), t.name, t.limit))
		if isAboutValues(err) {
			return t.blameRow(ctx, c.seen, err)
		}
		if err == nil && c.kept == 0 {
			t.peekTime = time.Since(began)
			_, err = t.conn.Exec(ctx, "COMMIT")
		} else if err == nil {
			err = t.checkIDs(ctx, c.rows)
		}
		t.peeked, t.hasMore, t.limit = c.kept, c.seen == t.limit || c.kept < c.seen, c.nextLimit(t.limit)
		batch = relay.Batch{Columns: t.sent, Rows: c.rows}
		return err
	})
	return batch, err
}

// beginUnchanged begins a transaction in which the table is as this session knows it. It also checks the state, because
// behind a pooler an idle relay would not otherwise notice that the database was restored.
func (t *table) beginUnchanged(ctx context.Context) error {
	if err := beginWith(ctx, t.conn, beginSQL(t.timeout), t.name, t.columns); err != nil {
		return err
	}
	var mine, ordered bool
	err := t.conn.QueryRow(ctx, "SELECT "+stillOrdered+", EXISTS (SELECT FROM "+t.state+" WHERE id = $3 AND state = $4::jsonb)",
		t.name, t.sequence.oid, t.stateID, t.seen).Scan(&ordered, &mine)
	switch {
	case err != nil:
		return err
	case !mine:
		return errStateChanged
	case !ordered:
		return errAltered
	}
	return nil
}

// blameRow names the row that PostgreSQL has failed to send after some others, such as one that is not valid UTF-8.
func (t *table) blameRow(ctx context.Context, others int, cause error) error {
	results, err := t.conn.PgConn().Exec(ctx,
		fmt.Sprintf("ROLLBACK; SELECT %s FROM %s ORDER BY 1 OFFSET %d LIMIT 1", quote.Delimited(t.id), t.name, others)).ReadAll()
	if err != nil || len(results[1].Rows) == 0 {
		return cause
	}
	return errBadRow(string(results[1].Rows[0][0]), cause.Error())
}

func (t *table) Save(state relay.State, batch relay.Batch) error {
	return t.do(func(ctx context.Context) error {
		if _, err := t.conn.Exec(ctx, beginSQL(t.timeout)); err != nil {
			return err
		}
		if err := t.write(ctx, state, batch); err != nil {
			return err
		}
		return t.commit(ctx)
	})
}

func (t *table) Take(state relay.State, batch relay.Batch) error {
	return t.do(func(ctx context.Context) error {
		if err := t.write(ctx, state, batch); err != nil {
			return err
		}
		first, last := idOf(batch.Rows, 1), idOf(batch.Rows, t.peeked)
		deleted, err := t.conn.Exec(ctx, "DELETE FROM "+t.name+" WHERE "+quote.Delimited(t.id)+" BETWEEN $1 AND $2", first, last)
		if err != nil {
			return err
		}
		if deleted.RowsAffected() != int64(t.peeked) {
			return &problem{
				text: fmt.Sprintf("ids %s to %s of table %s: the relay has read %d rows, and would delete %d",
					first, last, t.name, t.peeked, deleted.RowsAffected()),
				hint: "Make the ids unique, and drop any trigger or rule that keeps rows from being deleted.",
			}
		}
		return t.commit(ctx)
	})
}

// write replaces the state that this session has seen. The batch is sent in binary, which halves it.
func (t *table) write(ctx context.Context, state relay.State, batch relay.Batch) error {
	next, _ := json.Marshal(state) // numbers and strings never fail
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
