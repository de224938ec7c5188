package pgfront

import (
	"bytes"
	"context"

	"github.com/walle-log/walle/monitor/usage"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/statement"
	"github.com/walle-log/walle/pgfront/statement/insert"
	"github.com/walle-log/walle/pgfront/wire"
	"github.com/walle-log/walle/query/memory"
)

// A driver's executemany sends hundreds of INSERTs without waiting for their results. If each of them waited for its
// trial, a transaction would take one round trip to the sequencer for each row. So an INSERT with more input behind it
// only starts its trial, and the session runs ahead, while it holds its output back:
//
//	input    Bind Execute    Bind Execute    Bind Execute    Sync
//	trials        1 ───────────── 2 ───────────── 3 ─────────────────► one round trip
//	output   BindComplete ▯  BindComplete ▯  BindComplete ▯  ReadyForQuery
//
// The session catches up before it waits for input, and before anything that it could not take back: it awaits the
// trials in order, and writes each result into its place. If trial 2 fails, its error replaces all output from there on,
// and the later messages are answered again, this time in a failed transaction. So the client gets the same answers as
// if each INSERT had waited. The later rows may stay in the group, since a failed transaction can only roll them back.

// overlappedInserts are the INSERTs of a transaction block that have yet to get their results.
type overlappedInserts struct {
	conv    *conversation
	offered *postponedInsert // the running statement, if it may be postponed

	inserts []*postponedInsert
	passed  []passedMessage // the messages handled since the first pending INSERT
	// undecided has the rows of the inserts with ON CONFLICT. They enter the transaction's group when their trials have
	// accepted them.
	undecided session.Group
	bytes     int // the approximate size of the fields inserts, passed and undecided
	kept      memory.Charge
}

// postponedInsert is an INSERT whose trial is under way.
type postponedInsert struct {
	plan   *insert.Plan
	portal *portal // nil without RETURNING, because the session may then reuse the portal
	most   int64   // the row limit of the Execute message
	finish func(context.Context) (*session.Result, error)

	outcomes *usage.Outcomes

	// The following fields describe the session just after the INSERT ran.
	statement *prepared
	outputAt  int // its place in the held output
	passedAt  int // the length of overlappedInserts.passed
	unnamed   *prepared
	batch     session.Batch
}

type passedMessage struct {
	kind byte
	body []byte
}

const (
	// maxOverlapBytes limits the memory of a session that runs ahead. At the limit, the session waits for its trials.
	maxOverlapBytes = 4 << 20
	// These constants are the approximate sizes of a postponedInsert with its request, and of a passedMessage without
	// its body.
	postponedBytes, passedBytes = 1024, 32
)

// postponed is the placeholder for the result of a postponedInsert.
var postponed = new(session.Result)

func (o *overlappedInserts) pending() bool { return len(o.inserts) > 0 }

// joinable returns the plan of a statement that may run ahead of the pending inserts, or nil. It must be an INSERT
// into the same stream with the same ON CONFLICT, and have no effect other than adding rows to the transaction.
func (o *overlappedInserts) joinable(plan statement.Plan) *insert.Plan {
	if executed, ok := plan.(*executePlan); ok && !executed.args.HasEffects() {
		plan = executed.inner.plan
	}
	next, ok := plan.(*insert.Plan)
	if !ok || !next.MayOverlap() || o.pending() && !next.IsLike(o.inserts[0].plan) {
		return nil
	}
	return next
}

// hasRoom reports whether the session has the memory to run further ahead.
func (o *overlappedInserts) hasRoom() bool {
	size := o.bytes + o.conv.Out().Len()
	return size < maxOverlapBytes && o.kept.Keep(o.conv.Account(), int64(size)) == nil
}

// offer decides whether the portal that is about to run in a transaction block may be postponed. A statement that has
// arrived alone gains nothing from that.
func (o *overlappedInserts) offer(p *portal, most int64) {
	s := o.conv
	o.offered = nil
	plan := o.joinable(p.prepared.plan)
	if plan == nil || s.Tx().HasDraft() {
		return
	}
	// With TLS, the reader gets one record at a time, and libpq sends each statement in a record of its own.
	if o.pending() || s.Batch().Several() || s.Reader().BufferedOtherThan("SH") || s.Conn().HasInput() {
		o.offered = &postponedInsert{plan: plan, statement: p.prepared, most: most}
		if plan.HasReturning() {
			o.offered.portal = p
		}
	}
}

func (o *overlappedInserts) UndecidedRows() *session.Group {
	if o.offered == nil {
		return nil
	}
	return &o.undecided
}

// Await implements session.ReadAhead. For a postponed INSERT it returns the variable postponed, as a placeholder for
// the result.
func (o *overlappedInserts) Await(ctx context.Context, trial *session.Group, finish func(context.Context) (*session.Result, error)) (*session.Result, error) {
	s, insert := o.conv, o.offered
	if insert == nil {
		return finish(ctx)
	}
	insert.finish, insert.outputAt, insert.passedAt = finish, s.Out().Hold(), len(o.passed)
	insert.unnamed, insert.batch = s.statements[""].prepared, *s.Batch()
	o.bytes += postponedBytes
	if !o.pending() || o.inserts[len(o.inserts)-1].statement.stmt != insert.statement.stmt {
		o.bytes += int(insert.statement.stmt.Footprint())
	}
	for _, row := range trial.RowsFrom(0) {
		o.bytes += passedBytes + len(row)
	}
	o.inserts, o.offered = append(o.inserts, insert), nil
	return postponed, nil
}

// countLastIn sets the statistics that count the outcome of the INSERT that was just postponed.
func (o *overlappedInserts) countLastIn(outcomes *usage.Outcomes) {
	if o.pending() {
		o.inserts[len(o.inserts)-1].outcomes = outcomes
	}
}

// beforeMessage is called while inserts are pending. It either lets the session run ahead with the next message, or
// waits for the pending trials. An error ends the session.
func (o *overlappedInserts) beforeMessage() error {
	s := o.conv
	if next, ok := o.peek(); ok && o.mayPass(next) && o.hasRoom() && !s.Life().IsEnding() {
		o.passed = append(o.passed, passedMessage{next.kind, bytes.Clone(next.body)})
		o.bytes += passedBytes + len(next.body)
		return nil
	}
	defer s.Out().Flush() // the session may have run ahead past a Flush message
	unanswered, err := o.catchUp()
	if err != nil {
		s.refuseMessage('E', err)
	}
	for _, m := range unanswered {
		if err := s.message(m.kind, m.body); err != nil {
			return err
		}
	}
	return nil
}

// peek returns the next message, if it has arrived and is not a long one.
func (o *overlappedInserts) peek() (next passedMessage, ok bool) {
	s := o.conv
	for !s.Reader().Ready() && s.Conn().HasInput() { // a message may span several TLS records
		if s.Reader().Fill() != nil {
			break // the message is a long one, or the next read gets the connection's error again
		}
	}
	next.kind, next.body, ok = s.Reader().Peek()
	return next, ok
}

// mayPass reports whether the session may handle a message ahead of the pending inserts. It may if catchUp could undo
// the message's effects.
func (o *overlappedInserts) mayPass(m passedMessage) bool {
	body := wire.NewBody(m.body)
	switch isUnnamed := len(body.CString()) == 0; m.kind {
	case 'S', 'H', 'D':
		return true
	case 'P', 'B':
		return isUnnamed
	case 'E':
		p := o.conv.portals.unnamed
		return isUnnamed && p != nil && p.result == nil && o.joinable(p.prepared.plan) != nil
	}
	return false
}

// beforeStatement is beforeMessage for the next statement of a Query. plan is nil at the end of the Query. A returned
// error belongs to an earlier statement, and ends the Query.
func (o *overlappedInserts) beforeStatement(plan statement.Plan) error {
	if !o.pending() || (o.joinable(plan) != nil && o.hasRoom()) {
		return nil
	}
	_, err := o.catchUp()
	return err
}

// catchUp writes the results of the pending inserts. If an INSERT fails, catchUp takes the session back to that INSERT,
// and returns the error and the messages that followed the INSERT.
func (o *overlappedInserts) catchUp() (unanswered []passedMessage, err error) {
	s, inserts, passed := o.conv, o.inserts, o.passed
	held, written := s.Out().CopyHeld(), 0
	o.drop()
	for _, insert := range inserts {
		s.Out().Raw(held[written:insert.outputAt])
		written = insert.outputAt
		if err := insert.complete(s); err != nil {
			insert.rewind(s)
			return passed[insert.passedAt:], sql.Located(insert.statement.stmt, err)
		}
	}
	s.Out().Raw(held[written:])
	return nil, nil
}

// drop forgets the pending inserts, and discards the output from the place where the first of their results would go.
func (o *overlappedInserts) drop() {
	o.conv.Out().DropHeld()
	o.kept.Release()
	*o = overlappedInserts{conv: o.conv}
}

// complete waits for the trial, and writes the result. Like a statement, the wait can be cancelled and can time out.
func (p *postponedInsert) complete(s *conversation) error {
	ctx, end := s.beginPrepared(p.statement)
	defer end()
	g := s.Tx().Group()
	rows, bytes := g.Len(), g.Bytes()
	r, err := p.finish(ctx)
	if err != nil {
		p.outcomes.Failed()
		return failure.Ended(ctx, err)
	}
	g.CountSince(rows, bytes, p.outcomes)
	if p.portal == nil {
		s.Out().SendTag(r.Tag)
		return nil
	}
	p.portal.result = r
	return failure.Ended(ctx, s.executeIn(ctx, p.portal, p.most))
}

// rewind takes back what later messages have done to the session.
func (p *postponedInsert) rewind(s *conversation) {
	s.Rewind(p.statement.stmt, p.batch)
	s.portals.close("")
	s.statements.remove("")
	if p.unnamed != nil {
		_ = s.keepStatement(p.unnamed) // if memory has become too short for it, its next Bind fails
	}
}
