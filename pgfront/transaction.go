package pgfront

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/outbox"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/query/memory"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/pgfront/sql"
)

// transaction is what a session has begun and not ended. There always is one:
// without BEGIN it lasts up to a Sync, or to the end of a simple Query.
//
// What it appends is its group, kept here until the end.
type transaction struct {
	block       bool      // BEGIN was said
	failed      bool      // only its end, or a ROLLBACK TO, is accepted
	began       time.Time // of its first statement: now()
	statementAt time.Time
	// statementTime is statementAt by the clock that dates entries, like began: TRIM … BEFORE now() must not follow a wrong one.
	statementTime time.Time
	group         group
	pins          *pins // nil until it reads at REPEATABLE READ or above: see isolation.go
	savepoints    []savepoint
	channels      []channelChange
	seesNothing   bool          // it uses the snapshot of a new replication slot, in which all streams are empty
	latest        sql.Statement // that was last parsed, bound or run

	rowsKept  memory.Charge // of group
	notesKept memory.Charge // of savepoints, channels and pins
	heldKept  memory.Charge // of the output that waits for the append
}

// savepoint is a state of a transaction to go back to.
type savepoint struct {
	name     string
	group    group
	settings settings.Savepoint
	channels int   // so many changes of channels came before
	size     int64 // what was counted for it
}

// addRow adds a row to a group. That of a transaction block stays in memory as long as the
// client likes, so there has to be room on the heap.
func (s *session) addRow(g *group, payload []byte) error {
	const step = 1 << 20
	if size := g.bytes + len(payload); g == &s.tx.group && g.bytes/step != size/step {
		count := s.tx.rowsKept.Count
		if s.tx.block {
			count = s.tx.rowsKept.Keep
		}
		if err := count(s.account, int64(size)); err != nil {
			return err
		}
	}
	if g == &s.tx.group {
		s.batch.complete = false
	}
	return g.add(payload)
}

// noteBytes is about the size of a savepoint, a channelChange or a pin.
const noteBytes = 512

// note counts so many bytes more for the transaction.
func (t *transaction) note(a *memory.Account, bytes int64) error {
	return t.notesKept.Keep(a, t.notesKept.Bytes()+bytes)
}

// release ends the count of the transaction's memory.
func (t *transaction) release() {
	t.rowsKept.Release()
	t.notesKept.Release()
	t.heldKept.Release()
}

func (t *transaction) status() byte {
	switch {
	case t.block && t.failed:
		return 'E'
	case t.block:
		return 'T'
	}
	return 'I'
}

// isOpen tells whether there is something to commit, or may be.
func (t *transaction) isOpen() bool { return !t.failed && (t.block || !t.began.IsZero()) }

// state is the same in the words of walle.sessions.
func (t *transaction) state() string {
	switch {
	case t.block && t.failed:
		return "idle in transaction (aborted)"
	case t.block:
		return "idle in transaction"
	}
	return "idle"
}

// fail makes the transaction one that can only be rolled back. Without BEGIN there is only a group to drop.
func (t *transaction) fail() {
	if !t.block {
		t.group = group{}
		return
	}
	t.failed = true
}

// finish ends the transaction, with its settings and portals.
func (s *session) finish(rollback bool) {
	s.settings.EndTransaction(rollback)
	s.tx.release()
	s.tx = transaction{}
	s.box.HoldLatest(false)
	s.portals.endTransaction()
}

// commitImplicit starts to append what was buffered without BEGIN, and queues
// ReadyForQuery behind the outcome.
func (s *session) commitImplicit() {
	g := &s.tx.group
	if err := s.checkReads(); err != nil {
		s.dropDeferred()
		s.fail(err)
	}
	if g.empty() {
		s.finish(false)
		s.sendReady()
		s.deferred = -1
		return
	}
	if s.batch.appends > 0 { // an error has to say so, which the outbox could not
		s.commitNow()
		return
	}
	if g.shared != nil {
		s.commitShared()
		return
	}
	c := g.claim
	it := &outbox.Answer{Stream: c.desc().ID, Keep: max(s.deferred, 0)}
	done := func(r engine.AppendResult) { s.box.Resolve(it, s.claims.answered(c, r)) }
	start := func(call func(context.Context) error) {
		ctx := s.life.resume() // an append that waits for room can be cancelled
		defer s.end()
		if err := call(ctx); err != nil {
			s.box.Resolve(it, ended(ctx, c.note(err)))
		}
	}
	if g.holdsTerm() { // the answer is not final before the writer has taken the group
		start(func(ctx context.Context) error { return s.startGroup(ctx, nil, done) })
		s.queueAnswer(it)
		return
	}
	req := g.request(s.settings.AppendTimeout())
	if s.queueAnswer(it) {
		start(func(ctx context.Context) error { return c.Append(ctx, req, done) })
	}
}

// commitNow is commitImplicit for an answer that only the session can write. It waits for the outcome.
func (s *session) commitNow() {
	ctx := s.life.resume()
	defer s.end()
	if _, err := s.appendNow(ctx); err != nil {
		s.dropDeferred()
		s.fail(err)
	}
	s.finish(false)
	s.deferred = -1
	s.sendReady()
}

// queueAnswer ends the implicit transaction, and lets its output wait in it for the outcome of the append.
// It returns false if the client has gone.
func (s *session) queueAnswer(it *outbox.Answer) bool {
	s.finish(false)
	s.deferred = -1
	s.sendReady()
	messages := s.out.Bytes()
	s.out.Reset() // first, or a large buffer would be kept while Queue waits
	return s.box.Queue(it, messages) == nil
}

// failure is what the client is sent instead of an answer, when the append at
// its Sync has failed. The outbox's goroutine calls it.
func (s *session) failure(err error) []byte {
	return failureMessages(s.encoding.readableError(s.server.countError(err)))
}

// appendNow appends the transaction's group and waits for the outcome.
func (s *session) appendNow(ctx context.Context) (engine.AppendResult, error) {
	if s.tx.group.shared == nil {
		return s.appendTraced(ctx, nil)
	}
	if err := s.checkReads(); err != nil {
		return engine.AppendResult{}, err
	}
	r, err := s.appendSharedNow(ctx)
	if r.Last != 0 {
		s.batch.lastval = int64(r.Last)
	}
	return r, err
}

// appendTraced is appendNow with measurements.
func (s *session) appendTraced(ctx context.Context, trace *engine.Trace) (engine.AppendResult, error) {
	if err := s.checkReads(); err != nil {
		return engine.AppendResult{}, err
	}
	c := s.tx.group.claim
	done := make(chan engine.AppendResult, 1)
	err := s.startGroup(ctx, trace, func(r engine.AppendResult) {
		r.Err = s.claims.answered(c, r)
		done <- r
	})
	if err != nil {
		return engine.AppendResult{}, ended(ctx, c.note(err))
	}
	r, ok := awaitOutcome(ctx, done)
	if !ok {
		return r, outbox.ErrAbandoned(c.desc().ID)
	}
	return r, r.Err
}

// awaitOutcome waits for the outcome of an append; ok is false if the statement was cancelled first. A shutdown does not
// end the wait: an append has its own timeout.
func awaitOutcome[R any](ctx context.Context, done <-chan R) (r R, ok bool) {
	for stop := ctx.Done(); ; stop = nil {
		select {
		case r = <-done:
			return r, true
		case <-stop:
			if context.Cause(ctx) != errShutdown {
				return r, false
			}
		}
	}
}

func beginBlock(_ context.Context, s *session, stmt *sql.Begin) error {
	if s.tx.block {
		s.notice("WARNING", &pgerror.Error{Code: pgerrcode.ActiveSQLTransaction, Message: "there is already a transaction in progress"})
		return s.settings.SetModes(stmt.Modes) // a driver may have sent the first BEGIN
	}
	if err := s.mustHoldNothing(); err != nil {
		return err
	}
	if err := s.settings.SetModes(stmt.Modes); err != nil {
		return err
	}
	s.deferred = -1 // earlier appends of the same Query belong to the block, and COMMIT answers for them
	s.tx.block = true
	s.box.HoldLatest(true) // PostgreSQL delivers notifications between transactions
	return nil
}

// commit ends a transaction block. Its tag is the tag of what has happened.
func commit(ctx context.Context, s *session, stmt *sql.Commit) (*result, error) {
	if !s.tx.block {
		return &result{tag: stmt.Tag()}, commitUnbegun(ctx, s, stmt.Chain)
	}
	if s.tx.failed {
		s.endBlock(true, stmt.Chain)
		return &result{tag: "ROLLBACK"}, nil
	}
	var appended engine.AppendResult
	shared, err := s.tx.group.shared != nil, s.portals.readHeld(ctx)
	if err == nil && !s.tx.group.empty() {
		if appended, err = s.appendNow(ctx); err == nil {
			s.batch.noteAppend()
		}
	}
	if err != nil {
		s.finish(true)
		return nil, err
	}
	if shared {
		reportLastEntry(s, appended.Last)
	}
	s.portals.keepHeld()
	s.channels.commit(ctx)
	s.endBlock(false, stmt.Chain)
	return &result{tag: stmt.Tag()}, nil
}

func rollback(_ context.Context, s *session, stmt *sql.Rollback) error {
	if !s.tx.block {
		if err := cmp.Or(s.mustHoldNothing(), s.noTransaction("ROLLBACK", stmt.Chain)); err != nil {
			return err
		}
	}
	s.endBlock(true, stmt.Chain)
	return nil
}

// commitUnbegun ends what several statements of one Query, or of one pipeline, are
// without a BEGIN: a transaction up to here.
func commitUnbegun(ctx context.Context, s *session, chain bool) error {
	if err := s.noTransaction("COMMIT", chain); err != nil {
		return err
	}
	if err := s.closeGroup(ctx, nil); err != nil {
		return err
	}
	s.endBlock(false, false)
	return nil
}

func (s *session) endBlock(rollback, chain bool) {
	if !chain {
		s.finish(rollback)
		return
	}
	s.settings.Chain(rollback)
	s.tx.release()
	s.tx = transaction{block: true}
	s.portals.endTransaction()
}

// noTransaction answers the end of a transaction that no BEGIN began.
func (s *session) noTransaction(what string, chain bool) error {
	if chain {
		return &pgerror.Error{Code: pgerrcode.NoActiveSQLTransaction, Message: what + " AND CHAIN can only be used in transaction blocks"}
	}
	s.notice("WARNING", &pgerror.Error{Code: pgerrcode.NoActiveSQLTransaction, Message: "there is no transaction in progress"})
	return nil
}

func setSavepoint(_ context.Context, s *session, stmt *sql.Savepoint) error {
	if err := s.tx.inBlock("SAVEPOINT"); err != nil {
		return err
	}
	g := s.tx.group
	g.payloads = slices.Clip(g.payloads)
	p := savepoint{name: stmt.Name, group: g, settings: s.settings.Savepoint(), channels: len(s.tx.channels)}
	p.size = noteBytes + p.settings.Size() + s.tx.newRowList()
	if err := s.tx.note(s.account, p.size); err != nil {
		return err
	}
	s.tx.savepoints = append(s.tx.savepoints, p)
	return nil
}

// newRowList returns the size of the group's list of rows, unless the last savepoint keeps the same list alive.
func (t *transaction) newRowList() int64 {
	const sliceBytes = 24
	rows := t.group.payloads
	if n := len(t.savepoints); n > 0 && len(rows) > 0 {
		if last := t.savepoints[n-1].group.payloads; len(last) > 0 && &last[0] == &rows[0] {
			return 0
		}
	}
	return sliceBytes * int64(cap(rows))
}

// keepSavepoints forgets all savepoints but the first n.
func (t *transaction) keepSavepoints(a *memory.Account, n int) {
	for _, p := range t.savepoints[n:] {
		_ = t.note(a, -p.size) // a smaller size is never refused
	}
	t.savepoints = slices.Delete(t.savepoints, n, len(t.savepoints))
}

func (t *transaction) inBlock(what string) error {
	if !t.block {
		return errNoBlock(what)
	}
	return nil
}

func errNoBlock(what string) *pgerror.Error {
	return pgerror.Newf(pgerrcode.NoActiveSQLTransaction, "%s can only be used in transaction blocks", what)
}

// findSavepoint returns the index of the latest one with that name.
func (t *transaction) findSavepoint(name string) (int, error) {
	for i, p := range slices.Backward(t.savepoints) {
		if p.name == name {
			return i, nil
		}
	}
	return 0, &pgerror.Error{Code: pgerrcode.InvalidSavepointSpecification, Message: fmt.Sprintf("savepoint \"%s\" does not exist", name)}
}

func releaseSavepoint(_ context.Context, s *session, stmt *sql.ReleaseSavepoint) error {
	if err := s.tx.inBlock("RELEASE SAVEPOINT"); err != nil {
		return err
	}
	i, err := s.tx.findSavepoint(stmt.Name)
	if err != nil {
		return err
	}
	s.tx.keepSavepoints(s.account, i)
	s.portals.releaseSavepoint(i)
	return nil
}

// rollbackTo drops the rows that were buffered after a savepoint. A failed transaction goes on.
func rollbackTo(_ context.Context, s *session, stmt *sql.RollbackTo) error {
	if err := s.tx.inBlock("ROLLBACK TO SAVEPOINT"); err != nil {
		return err
	}
	i, err := s.tx.findSavepoint(stmt.Name)
	if err != nil {
		return err
	}
	p := s.tx.savepoints[i]
	s.tx.keepSavepoints(s.account, i+1)
	s.portals.rollbackTo(i)
	s.tx.group, s.tx.failed, s.tx.channels = p.group, false, s.tx.channels[:p.channels]
	s.settings.RollbackTo(p.settings)
	return nil
}

// setConstraints has nothing to do: no constraint of a stream can wait.
func setConstraints(_ context.Context, s *session, stmt *sql.SetConstraints) error {
	s.warnOutsideBlock("SET CONSTRAINTS")
	if stmt.First != "" {
		return &pgerror.Error{Code: pgerrcode.UndefinedObject, Message: fmt.Sprintf("constraint \"%s\" does not exist", stmt.First)}
	}
	return nil
}

// failedRefuses reports whether the transaction has failed, and does not accept a statement.
func (s *session) failedRefuses(stmt sql.Statement) bool {
	return s.tx.failed && !s.server.kinds.kindOf(stmt).has(afterFailure)
}
