package session

import (
	"context"
	"time"

	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
)

// The protocol moves a session through these steps:
//
//	Rest → NoteMessage → BeginStep … → Begin … End → Fail, after an error → EndBatch, at a Sync or the end of a Query

// NoteMessage is called when a message has been read.
func (s Driver) NoteMessage(kind byte) {
	s.pipeline.noteMessage(kind)
}

// NoteStatement is called when a statement is parsed, bound or about to run. Any later error is attributed to that
// statement.
func (s Driver) NoteStatement(stmt sql.Statement) { s.tx.latest = stmt }

// Rest prepares for a wait for the next message. It returns an error if the session has to end instead.
func (s Driver) Rest() error {
	if s.readLong {
		s.readLong = false
		s.life.Shorten()
	}
	if !s.reader.Buffered() && s.out.reply == nil {
		s.out.Flush()
		s.retries.close()
		s.waits.rest()
	}
	s.claims.Prune()
	if err := s.out.box.Err(); err != nil {
		return err
	}
	if s.life.Rest(s.tx.isOpen()) {
		return failure.ErrShutdown
	}
	return nil
}

// BeginStep starts work that precedes a statement, such as parsing or planning. It makes ctx, which must come from
// the lifecycle, the current context.
func (s Driver) BeginStep(ctx context.Context) (end func()) {
	cancel := s.bound(ctx)
	return func() {
		cancel()
		s.current = nil
		s.life.Turns().Pause()
		s.life.EndStep(s.tx.state())
	}
}

// Begin starts a statement, which can be cancelled until the returned function is called. Use the context for anything
// that may block.
func (s Driver) Begin(text string, queryID uint64) (ctx context.Context, end func()) {
	now := time.Now()
	ctx = s.life.Begin(text, queryID, now)
	s.tx.statementAt, s.tx.statementTime = now, s.node.cfg.Engine.TimeOfDay(now)
	if s.tx.began.IsZero() {
		s.tx.began = s.tx.statementTime
	}
	cancel := s.bound(ctx)
	if s.current == ctx {
		return ctx, s.ending
	}
	return s.current, func() { cancel(); s.End() }
}

// bound applies statement_timeout to ctx, and makes the result the current context.
func (s Driver) bound(ctx context.Context) (cancel func()) {
	s.current, cancel = ctx, func() {}
	if timeout := s.settings.Timeouts.Statement; timeout > 0 {
		s.current, cancel = context.WithTimeoutCause(ctx, timeout, failure.ErrStatementTimeout)
	}
	return cancel
}

// End ends a statement, or other work that the lifecycle has resumed.
func (s Driver) End() {
	s.current = nil
	s.account.LeaveWorkspaces()
	s.account.Park()
	s.out.endRows()
	if s.followers == 0 { // the client may next send a whole pipeline before it reads
		s.conn.Uncap()
	}
	if s.batch.several { // the statements of one Query share one grace period on the processor
		s.life.Turns().Pause()
	} else {
		s.life.Turns().Rest()
	}
	// A cancellation that this statement has not noticed applies to the rest of the Query.
	if len(s.batch.following) > 0 {
		s.life.EndStep(s.tx.state())
	} else {
		s.life.End(s.tx.state())
	}
}

// Interrupt cancels what the session is doing. Any goroutine may call it.
func (s Driver) Interrupt(cause *pgerror.Error) {
	if !s.life.Interrupt(cause) && cause == failure.ErrCancelled {
		// No statement is running, so the client can only be waiting for appends.
		s.out.box.Abandon()
	}
}

// Fail tells the client of a statement's error, and dooms the transaction.
func (s Driver) Fail(err error) {
	s.tx.fail()
	// None of the transaction's rows can be committed any more.
	if n := len(s.tx.savepoints); n == 0 || s.tx.savepoints[n-1].group.Empty() {
		s.shared.marks.end()
	}
	s.out.box.SetFailed(true)
	if s.out.reply.hasGaps() || s.failsBeforeClosing() { // otherwise earlier results stay, as in PostgreSQL
		s.out.discard()
	}
	s.out.release() // no append follows, and the client may wait for the error before it sends Sync
	s.out.buf.SendError("ERROR", s.out.reported(s.noteClosed(err)))
	if !s.tx.block {
		undoSessionChanges(s.driven)
	}
}

// SendReady says that the session waits for the next statement.
func (s Driver) SendReady() {
	s.pipeline.noteReady()
	buf, mark := s.out.Begin('Z')
	s.out.End(append(buf, s.tx.status()), mark)
}

// EndBatch ends the transaction if it is an implicit one, and tells the client that the session is ready for the next
// query.
func (s Driver) EndBatch() {
	if s.tx.block {
		s.SendReady()
	} else {
		s.commitImplicit()
	}
	s.batch = Batch{}
	s.life.Turns().Rest()
}

// Rewind makes an earlier statement of a transaction block the current one again, so that its error can be reported.
// The second argument is the state that the batch had at that statement.
func (s Driver) Rewind(stmt sql.Statement, then Batch) { s.tx.latest, s.batch = stmt, then }
