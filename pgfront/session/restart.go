package session

import "errors"

// Programs that start side by side send the same script, which creates tables if they are missing and inserts their
// first rows. All but one of these transactions lose the race: they are "overtaken". If a transaction has arrived in
// one Query, and its client has seen nothing of it, the session can roll it back and run its statements again, as if
// the Query had arrived a moment later.
//
// A draft can also repeat its own statements (draft.go). That works even after the client has seen their command
// tags, but only for DDL.

// restartPoint is the beginning of a transaction within a Query.
type restartPoint struct {
	statement int // the index of the transaction's first statement
	output    int // the length of the unsent messages
	// The following fields count effects that a rollback cannot undo. A restart is possible only while the counts are
	// unchanged.
	flushes, appends, slotChanges int
}

func (s *Session) restartPointAt(statement, output int) restartPoint {
	return restartPoint{statement, output, s.out.flushes, s.batch.appends, s.slotChanges}
}

// OfferRestart is called before each statement of a Query that has several. If the statement begins a transaction, it
// becomes the point to which Restart returns. afterIrrevocable means that the previous statement cannot be rolled back,
// and has therefore committed the work before it. A SET LOCAL outlasts that commit but not a rollback, so no restart is
// offered then.
func (s Driver) OfferRestart(statement int, afterIrrevocable bool) {
	begins := !s.tx.isOpen() || (afterIrrevocable && !s.settings.HasLocal())
	if begins && !s.tx.block && !s.tx.HasWork() && s.out.reply == nil {
		s.batch.restart = new(s.restartPointAt(statement, s.out.Len()))
	}
}

// ForbidRestart says that the transaction has done something which must not happen twice.
func (s Driver) ForbidRestart() { s.batch.restart = nil }

// Restart rolls the transaction back and removes its results, if err says that the transaction was overtaken and the
// client has seen none of the results. It returns the index of the Query's statement at which to continue. One Query
// restarts at most maxRepetitions times.
func (s Driver) Restart(err error) (statement int, ok bool) {
	p := s.batch.restart
	if p == nil || !errors.Is(err, errOvertaken) {
		return 0, false
	}
	if *p != s.restartPointAt(p.statement, p.output) || s.batch.restarts == maxRepetitions {
		return 0, false
	}
	s.batch.restarts++
	s.out.release()
	s.finish(true)
	// Truncate only after the rollback, so that the client gets neither the report of a SET nor the report of its
	// rollback.
	s.out.buf.Truncate(p.output)
	return p.statement, true
}
