package appender

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/replication"
)

// Begin returns the statements that begin a batch, to which the caller can add its own.
func (a *Appender) Begin() *pgconn.Batch {
	b := new(pgconn.Batch)
	add := func(statement string) { b.ExecParams(statement, nil, nil, nil, nil) }
	add("BEGIN ISOLATION LEVEL READ COMMITTED")
	if a.Stream.Shared {
		add("SET CONSTRAINTS ALL DEFERRED") // COMMIT follows at once, so the sequencer need not get the rows twice
		// There is no claim, so only this setting keeps the rows out of a new stream with the same name.
		add(fmt.Sprintf("SET LOCAL shared_stream_id = '%d'", a.Stream.ID))
	}
	if a.Writer != "" {
		add(a.Writer.set())
	}
	return b
}

// Commit appends the batch. An error leaves the outcome unknown, unless IsRefusal is true for it.
func (a *Appender) Commit(ctx context.Context) error {
	tag, err := a.Conn.Exec(ctx, "COMMIT")
	if err == nil && tag.String() != "COMMIT" {
		return pgx.ErrTxCommitRollback
	}
	return err
}

// CommitShared is like Commit, for a shared stream. It returns the id of the batch's last entry, which is not known
// before the commit.
func (a *Appender) CommitShared(ctx context.Context) (last int64, err error) {
	const notOfCounter = "set_config('walle_client.tables_as_streams', 'on', true)"
	results, err := a.Conn.PgConn().Exec(ctx, "COMMIT; SELECT lastval() FROM "+notOfCounter).ReadAll()
	switch {
	case len(results) == 0 || results[0].Err != nil:
		return 0, err
	case results[0].CommandTag.String() != "COMMIT":
		return 0, pgx.ErrTxCommitRollback
	case err != nil: // the batch is committed, so this SQLSTATE must not be mistaken for a refusal
		return 0, LostError(fmt.Sprint("find the ids of the entries: ", err))
	}
	return strconv.ParseInt(string(results[1].Rows[0][0]), 10, 64)
}

// IsRefusal reports whether the error of a commit shows that its batch will never be in the stream.
func IsRefusal(err error) bool {
	told, ok := errors.AsType[*pgconn.PgError](err)
	return ok && told.Severity == "ERROR" && told.Code != "57P01" &&
		!strings.HasPrefix(told.Code, "08") && !strings.HasPrefix(told.Code, "XX")
}

// These errors say why the outcome of a batch stays unknown.
var (
	ErrCannotRead = errors.New("the role needs the privilege SELECT to find out")
	ErrTrimmed    = errors.New("the entries are trimmed")
)

// Span is a range of consecutive entries of one term.
type Span struct {
	First, Last int64
	Term        replication.Term
}

// A Counter returns how many entries in a span have the span's term, and how many are trimmed.
type Counter func(context.Context, Span) (found, trimmed int64, err error)

// Has reports whether a claimed stream contains the batch that an earlier session tried to commit. The claim of the
// current session has fenced the earlier session, so the batch cannot arrive later. A term has only one writer, so the
// term distinguishes the batch from any other entries with the same ids.
func (s Stream) Has(ctx context.Context, batch Span, count Counter) (bool, error) {
	switch {
	case s.Tail < batch.Last:
		return false, nil
	case s.Term == batch.Term+1: // no other writer has come between
		return true, nil
	case !s.CanRead:
		return false, ErrCannotRead
	}
	found, trimmed, err := count(ctx, batch)
	size := batch.Last - batch.First + 1
	if err == nil && trimmed == size {
		return false, ErrTrimmed
	}
	return trimmed+found == size, err
}

// Count is the Counter of a session that reads linearizably.
func (a *Appender) Count(ctx context.Context, s Span) (found, trimmed int64, err error) {
	for range 10 { // a trim may come between the two queries
		var first int64
		err = a.Conn.QueryRow(ctx, "SELECT coalesce(min(entry_id), $1) FROM "+a.Quoted(), s.Last+1).Scan(&first)
		first = min(max(first, s.First), s.Last+1)
		trimmed = first - s.First
		if err == nil && first <= s.Last {
			err = a.Conn.QueryRow(ctx, "SELECT count(*) FROM "+a.Quoted()+" WHERE entry_id BETWEEN $1 AND $2 AND term = $3",
				first, s.Last, int64(s.Term)).Scan(&found)
		}
		if client.Code(err) != "22023" {
			break
		}
	}
	return found, trimmed, err
}
