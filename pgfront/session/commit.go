package session

import (
	"context"
	"fmt"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/sequencer"
)

// This file appends the group of a transaction. At a Sync the session usually only starts the append, and leaves the
// reply to the outbox. Everywhere else it waits for the outcome.

// commitImplicit starts to append what was buffered without BEGIN, and queues
// ReadyForQuery behind the outcome.
func (s Driver) commitImplicit() {
	if s.tx.draft != nil {
		s.commitNow()
		return
	}
	g := &s.tx.group
	if err := s.checkReads(); err != nil {
		g.inserts.Failed()
		s.out.discard()
		s.Fail(err)
	}
	if g.Empty() {
		s.finish(false)
		s.SendReady()
		s.out.release()
		return
	}
	// Commit synchronously in these cases. The outbox cannot mention earlier appends in an error, and it cannot undo
	// SET and LISTEN before the next batch begins.
	if s.batch.appends > 0 || s.settings.HasChanged() || s.channels.unsettled {
		s.commitNow()
		return
	}
	if g.shared != nil {
		s.commitShared()
		return
	}
	c, r := g.claim, s.out.openReply()
	r.stream, r.inserts, r.rows = c.Stream(), g.inserts, len(g.payloads)
	done := func(outcome engine.AppendResult) {
		s.cadence.answered(outcome.Took)
		r.resolve(nil, s.claims.answered(c, outcome))
	}
	start := func(call func(context.Context) error) {
		ctx := s.life.Resume() // an append that waits for capacity can be cancelled
		defer s.End()
		if err := call(ctx); err != nil {
			r.resolve(nil, failure.Ended(ctx, c.Note(err)))
		}
	}
	// A revisable reply shows a predicted term, which has to be corrected if the writer has just taken a greater one.
	// So the session waits until the writer has accepted the append. If many writers share the session, that wait would
	// keep their appends from being sent together. Such a session does not wait, and gets error 40001 if the term has
	// changed.
	if r.isRevisable() && !c.SharesSession() { // the messages are not final before the writer has accepted the group
		start(func(ctx context.Context) error { return s.startGroup(ctx, nil, done) })
		s.queueReply()
		return
	}
	req := s.appendRequest()
	if s.queueReply() {
		start(func(ctx context.Context) error { return c.Append(ctx, req, done) })
	}
}

// appendRequest takes the transaction's group, which is for a claimed stream.
func (s *Session) appendRequest() engine.AppendRequest {
	stream := s.tx.group.claim.Stream()
	req := s.tx.group.request(s.settings.AppendTimeout())
	req.Pause = s.cadence.next(stream, s.tx.statementAt)
	req.UseReserve = s.settings.FreesSpace()
	return req
}

// commitNow is the synchronous form of commitImplicit: it waits for the outcome. It is used when the outbox cannot
// write the reply by itself.
func (s Driver) commitNow() {
	if err := s.awaitCommit(); err != nil {
		s.Fail(err)
	}
	s.finish(false)
	s.SendReady()
}

// CommitDraft commits an implicit transaction that has a draft. It is called before EndBatch, so that the caller can
// still Restart the transaction if the commit fails.
func (s Driver) CommitDraft() error {
	if s.tx.block || s.tx.draft == nil {
		return nil
	}
	return s.awaitCommit()
}

// awaitCommit commits the work of an implicit transaction after its last statement, and ends its reply.
func (s Driver) awaitCommit() error {
	ctx := s.life.Resume()
	defer s.End()
	inserts := s.tx.group.inserts
	_, err := s.commitWork(ctx)
	if err != nil {
		s.out.discard()
		inserts.Failed()
	}
	s.out.release()
	return err
}

// queueReply ends the implicit transaction, and hands its reply to the outbox. It returns false if the client has gone.
func (s Driver) queueReply() bool {
	s.finish(false)
	s.SendReady()
	return s.out.queue()
}

// commitShared is commitImplicit for a shared stream.
func (s Driver) commitShared() {
	g, r := s.tx.group, s.out.openReply()
	var gaps *results
	if r.hasGaps() {
		if !s.out.prepareGaps(len(g.payloads)) {
			s.commitNow()
			return
		}
		gaps = r.results
	}
	r.stream, r.series, r.inserts, r.rows = g.shared.desc.ID, s.shared.sequencer, g.inserts, len(g.payloads)
	ctx := s.life.Resume() // an append that waits for capacity can be cancelled
	req := s.shared.request(&g)
	s.shared.marks.endWith(&req)
	err := s.shared.start(ctx, &g, req, func(outcome sequencer.Result) {
		if gaps != nil {
			gaps.outcome = outcome
		}
		r.resolve(outcome.Versions, outcome.Err)
	})
	if err != nil {
		r.resolve(nil, err)
	}
	s.End()
	s.queueReply() // queue the reply only now, so that noteReady sees input that arrived during the wait
}

// commitWork commits the transaction's draft and its rows, and waits for the outcome. The transaction must have a
// draft, rows, or both.
func (s *Session) commitWork(ctx context.Context) (r engine.AppendResult, err error) {
	appends, changes := !s.tx.group.Empty(), !s.tx.draft.changes().IsEmpty()
	if changes {
		r, err = s.tx.draft.commit(ctx)
	} else {
		s.tx.dropDraft()
		if appends {
			r, err = s.appendNow(ctx)
		}
	}
	if err == nil && appends {
		s.batch.noteAppend()
	}
	s.batch.changed = s.batch.changed || (err == nil && changes)
	return r, err
}

// appendNow appends the transaction's group and waits for the outcome.
func (s *Session) appendNow(ctx context.Context) (engine.AppendResult, error) {
	if s.tx.group.shared == nil {
		return s.appendTraced(ctx, nil)
	}
	if err := s.checkReads(); err != nil {
		return engine.AppendResult{}, err
	}
	return s.appendSharedNow(ctx)
}

// AppendEarly appends the rows of an implicit transaction whose statements have written no messages, as EXPLAIN ANALYZE
// does, and waits for the outcome. The trace is filled in only for a claimed stream.
func (s *Session) AppendEarly(ctx context.Context, trace *engine.Trace) (r engine.AppendResult, err error) {
	if s.tx.group.shared != nil {
		r, err = s.appendNow(ctx)
	} else {
		r, err = s.appendTraced(ctx, trace)
	}
	s.out.release() // whatever the outcome
	if err == nil {
		s.batch.noteAppend()
	}
	return r, err
}

// appendTraced is appendNow with measurements.
func (s *Session) appendTraced(ctx context.Context, trace *engine.Trace) (engine.AppendResult, error) {
	if err := s.checkReads(); err != nil {
		return engine.AppendResult{}, err
	}
	c, inserts, rows := s.tx.group.claim, s.tx.group.inserts, len(s.tx.group.payloads)
	done := make(chan engine.AppendResult, 1)
	err := s.startGroup(ctx, trace, func(r engine.AppendResult) {
		s.cadence.answered(r.Took)
		r.Err = s.claims.answered(c, r)
		if r.Err == nil {
			inserts.Appended(rows, nil)
		}
		done <- r
	})
	if err != nil {
		return engine.AppendResult{}, failure.Ended(ctx, c.Note(err))
	}
	r, ok := awaitOutcome(ctx, done, s.unlimited.over.Done())
	if !ok {
		return r, ErrAbandoned(c.Desc().ID)
	}
	return r, r.Err
}

// appendSharedNow is appendNow for a shared stream. It also fills the gaps of the reply.
func (s *Session) appendSharedNow(ctx context.Context) (engine.AppendResult, error) {
	g := s.tx.group
	s.tx.group = Group{}
	req := s.shared.request(&g)
	s.shared.marks.endWith(&req)
	r, err := s.shared.submit(ctx, &g, req).await(ctx)
	if err == nil {
		g.inserts.Appended(len(g.payloads), r.Versions)
	}
	if err != nil || !s.out.reply.hasGaps() {
		return r.AppendResult, err
	}
	if err := s.out.rewrite(context.WithoutCancel(ctx), r, g.payloads); err != nil {
		// The rows were appended, and any other error code would promise that they were not.
		told := s.node.Describe(&engine.Error{Op: "append", Stream: g.shared.desc.ID, Kind: engine.KindUnknown,
			Detail: fmt.Sprintf("The rows are in the stream, but RETURNING has failed: %s.", s.node.Explain(err).Message),
			Hint:   "Do not append them again."})
		return r.AppendResult, told.WithFact("rows_appended", uint64(r.Last-r.First)+1)
	}
	return r.AppendResult, nil
}

// startGroup starts to append the transaction's group, like Claim.Append. If the reply shows a predicted term that
// may still need correcting, startGroup returns only when the writer has accepted or refused the group. It does not
// wait for the commit, so pipelined appends still share their disk syncs.
func (s *Session) startGroup(ctx context.Context, trace *engine.Trace, done func(engine.AppendResult)) error {
	c := s.tx.group.claim
	req := s.appendRequest()
	req.Trace = trace
	if !s.out.reply.isRevisable() {
		return c.Append(ctx, req, done)
	}
	for {
		risen, err := c.offer(ctx, req, done)
		if !risen {
			return err
		}
		req.Stamp.Term = c.Stamp().Term
		predicted := engine.AppendResult{First: req.First, Term: req.Stamp.Term, AppendedAt: req.Stamp.At}
		if err := s.out.rewrite(ctx, sequencer.Result{AppendResult: predicted}, req.Payloads); err != nil {
			return err
		}
	}
}

// offer starts an append and waits until the writer has accepted or refused it. The result risen means that the writer
// has refused it because the writer now has a greater term than req.Stamp. The callback done is not called then.
func (c *Claim) offer(ctx context.Context, req engine.AppendRequest, done func(engine.AppendResult)) (risen bool, err error) {
	verdict := make(chan bool, 2) // room for two sends: from Taken and from the result
	req.Taken = func() { verdict <- false }
	err = c.Append(ctx, req, func(r engine.AppendResult) {
		risen := engine.KindOf(r.Err) == engine.KindRisen
		if !risen {
			done(r)
		}
		verdict <- risen
	})
	if err != nil {
		return false, err
	}
	risen, ok := awaitOutcome(ctx, verdict, nil) // the verdict needs no majority
	if !ok {
		return false, ErrAbandoned(c.Desc().ID)
	}
	return risen, nil
}

// awaitOutcome waits for the outcome of an append. ok is false if the statement was cancelled first. A shutdown cancels
// ctx too, but does not end the wait until the drain time has passed and the channel in the last parameter is closed.
func awaitOutcome[R any](ctx context.Context, done <-chan R, over <-chan struct{}) (r R, ok bool) {
	for stop := ctx.Done(); ; stop = nil {
		select {
		case r = <-done:
			return r, true
		case <-over:
			return r, false
		case <-stop:
			if context.Cause(ctx) != failure.ErrShutdown {
				return r, false
			}
		}
	}
}
