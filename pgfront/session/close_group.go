package session

import (
	"context"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
)

// A statement that cannot be undone, such as ACK, first appends what its implicit transaction has buffered. So unlike
// in PostgreSQL, an error in that statement does not imply that the preceding INSERT was rolled back. The answer has
// to tell the client what happened to the rows:
//
//	INSERT 0 1  ACK CONSUMER    both have succeeded
//	INSERT 0 1  ERROR           the rows are durable, and the error says so
//	ERROR                       they are not, or their outcome is unknown
//
// The INSERT's command tag alone would not prove that the rows are durable: a Flush sends it early, and many drivers
// return only the error.

// The CONTEXT of an error that follows appended rows ends with one of these texts, and the error carries the same
// information in its fact batch_appended. A program that sees contextAppended repeats only its ACK. So that text is
// used only once the batch has reached an ACK, because until then more rows may follow.
const (
	contextAppended     = "the rows of the earlier statements were appended"
	contextSomeAppended = "an earlier statement has appended rows"
)

// contextChanged is added to an error's CONTEXT, with the fact ddl_committed, if the batch has committed a draft: a
// transaction's changes to tables, roles and rights.
const contextChanged = "the earlier changes of tables and rights were committed"

// CloseGroup commits the rows and the draft that an implicit transaction has buffered so far.
func (s *Session) CloseGroup(ctx context.Context, stmt sql.Statement) error {
	if !s.tx.HasWork() || (s.tx.block && s.tx.group.Empty()) {
		return nil
	}
	if s.tx.block {
		return pgerror.Newf(pgerrcode.ActiveSQLTransaction,
			"%s cannot run inside a transaction block that has appended", stmt.Tag()).
			WithHint("COMMIT the transaction first.")
	}
	if _, err := s.commitWork(ctx); err != nil {
		s.out.discard()
		return err
	}
	s.out.release()
	return nil
}

// CloseExplained is called before an INSERT into a stream. It commits any rows that EXPLAIN ANALYZE has buffered for
// a different stream: see Batch.explained.
func (s *Session) CloseExplained(ctx context.Context, stmt sql.Statement, stream string) error {
	if s.batch.explained && !s.tx.block && s.tx.draft == nil && !s.tx.group.HasRowsOf(stream) {
		return s.CloseGroup(ctx, stmt)
	}
	return nil
}

// noteClosed adds a context to an error, if a statement of the batch has appended rows or committed a draft.
func (s *Session) noteClosed(err error) error {
	if s.batch.changed {
		err = withContext(s.node.Explain(err), contextChanged).WithFact("ddl_committed", true)
	}
	if s.batch.appends == 0 {
		return err
	}
	note, appended := contextSomeAppended, "some"
	if s.batch.complete && (sql.Acknowledges(s.tx.latest) || s.batch.acked) {
		note, appended = contextAppended, "all"
	}
	return withContext(s.node.Explain(err), note).WithFact("batch_appended", appended)
}

func withContext(e *pgerror.Error, note string) *pgerror.Error {
	told := *e
	if told.Context != "" {
		told.Context += "\n"
	}
	told.Context += note
	return &told
}

// failsBeforeClosing reports whether the current statement is irrevocable and has not yet appended the rows buffered
// before it.
func (s *Session) failsBeforeClosing() bool { return s.out.reply != nil && latestIsIrrevocable(s) }

func latestIsIrrevocable(s *Session) bool {
	return s.tx.latest != nil && s.protocol.IsIrrevocable(s.tx.latest)
}

// KeepSessionChanges makes the SET and LISTEN statements that precede an irrevocable statement permanent, even if
// that statement fails. Programs send "SET lock_timeout = …; CLAIM …", and after an error they repeat only the CLAIM.
func (s *Session) KeepSessionChanges() {
	s.settings.KeepChanges()
	s.channels.settle(false)
}

// undoSessionChanges takes back the SET and LISTEN of an implicit transaction that has failed.
func undoSessionChanges(s *Session) {
	if latestIsIrrevocable(s) { // the statement may have failed during planning, before admit was called
		s.KeepSessionChanges()
	}
	s.settings.EndTransaction(true)
	s.channels.settle(true)
}
