package copying

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/keycheck"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/sequencer"
)

// A COPY appends nothing until all its input has arrived and passed its checks. Rows that fit the transaction's group
// join it, like those of an INSERT. If the COPY is the first to add rows to an implicit transaction, it may have more
// rows than fit in a group:
//
//	spool.go   keeps them in a temporary file
//	keys.go    looks for conflicts among them, and with the stream
//	groups.go  appends them, group after group. Only a failure in this step leaves a partial COPY

// copyAppendCost is the bytes of memory needed for each byte of a group, including the copies in the sequencer, the
// journal and the network links.
const copyAppendCost = 3

// mayAppendEarly reports whether a COPY may append its rows before its transaction ends. The transaction must have no other
// work, no snapshot that the rows would have to fit, and no later statement that could roll them back.
func mayAppendEarly(s *session.Session) bool {
	mayUndo := func(stmt sql.Statement) bool {
		switch stmt.(type) {
		case *sql.Rollback, *sql.Begin: // a block takes over the earlier statements of its Query
			return true
		}
		return false
	}
	tx := s.Tx()
	return !tx.Block() && !tx.HasWork() && tx.Reads().Pins() == nil && !slices.ContainsFunc(s.Batch().Following(), mayUndo)
}

// finish completes a COPY after its input has ended. err is the input's error, if any. It returns the number of rows.
func (in *copyIn) finish(ctx context.Context, err error) (int64, error) {
	s, g := in.session, in.group
	loan := &memory.Loan{Account: s.Account(), Purpose: memory.Copy, Cost: copyAppendCost}
	defer loan.Repay()
	if err == nil && g.Spooled() > 0 {
		err = in.unspool(ctx, loan)
	}
	rows, outcome := g.Spooled()+g.Len()-in.start, copyOutcome{failed: cmp.Or(err, in.plan.given.StillMeant(s))}
	switch {
	case outcome.failed != nil:
	case g.Spooled() > 0:
		outcome = in.appendSpooled(ctx, loan)
	case s.Tx().Block(), session.IsNew(&in.plan.desc):
		outcome.failed = s.Shared().CheckInserted(ctx, g, in.start)
	case s.Batch().IsAtLastOfQuery() && !s.Tx().HasDraft():
		// Append the rows now. The commit would follow at once anyway, but an error of the commit could not describe
		// the COPY.
		s.Meter().CountGroup(g)
		if outcome.failed = s.CloseGroup(ctx, in.plan.stmt); engine.KindOf(outcome.failed) == engine.KindUnknown {
			outcome.unknown = rows
		}
	case rows > 0:
		s.Out().BeginReply()
	}
	if outcome.failed != nil {
		g.ForgetSpooled()
		g.Cut(min(in.start, g.Len()))
		s.Meter().AddRows(int64(outcome.durable))
		return 0, in.explain(outcome, failure.Ended(ctx, outcome.failed))
	}
	s.Meter().AddRows(int64(rows))
	return int64(rows), nil
}

// unspool gathers all rows in one place: in the group if they fit, and otherwise in the spool.
func (in *copyIn) unspool(ctx context.Context, loan *memory.Loan) error {
	s, g := in.session, in.group
	if err := in.spoolGroup(); err != nil || !in.spool.fitsGroup() {
		return err
	}
	// Avoid a deadlock: the statements that we wait for may need this memory for their long messages.
	s.Reserved().Release()
	if err := loan.Await(ctx, copyAppendCost*int64(in.spool.bytes+session.RowOverhead*in.spool.rows)); err != nil {
		return err
	}
	g.ForgetSpooled()
	for _, chunk := range in.spool.chunks {
		payloads, err := in.spool.read(chunk)
		for i := 0; i < len(payloads) && err == nil; i++ {
			err = s.AddRow(g, payloads[i])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// appendSpooled checks and appends rows that are all in the spool. It leaves the transaction's group empty.
func (in *copyIn) appendSpooled(ctx context.Context, loan *memory.Loan) copyOutcome {
	s, bulk := in.session, in.session.BeginBulk(in.group, in.plan.desc.ID)
	hasKeys, need := in.plan.mayConflict(bulk.Desc()), copyAppendCost*int64(in.spool.largestChunk)
	if hasKeys {
		need += keycheck.Bytes
	}
	s.Reserved().Release()
	err := loan.Await(ctx, need)
	if err == nil && hasKeys {
		err = copyKeys{s, bulk, in.spool}.check(ctx)
	}
	if err == nil {
		err = in.checkNewRules()
	}
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return copyOutcome{failed: err}
	}
	outcome := (&copyGroups{plan: in.plan, bulk: bulk}).appendAll(ctx, in.spool)
	if outcome.failed == nil {
		bulk.NoteDone()
	}
	return outcome
}

// checkNewRules returns an error if the spooled rows violate a constraint that was added after the COPY began. The
// sequencer would refuse a null only when it reached that row's group, after the earlier groups had been appended.
func (in *copyIn) checkNewRules() error {
	planned := &in.plan.desc
	now, _ := in.session.Catalog().StreamByID(planned.ID)
	if err := in.plan.given.StillMeant(in.session); err != nil || now.Schema == nil || now.Schema.Equal(planned.Schema) {
		return err
	}
	for _, chunk := range in.spool.chunks {
		payloads, err := in.spool.read(chunk)
		if err != nil {
			return err
		}
		if sequencer.HasRefusedNull(now.Schema, payloads) {
			return reading.ErrColumnsChanged(planned.Name)
		}
	}
	return nil
}

// explain returns the error of a COPY.
func (in *copyIn) explain(o copyOutcome, err error) error {
	s := in.session
	if s.Tx().Block() {
		return err
	}
	told := s.Node().Explain(err)
	if in.plan.desc.Schema.HasUniqueKey() && strings.Contains(told.Hint, "ON CONFLICT") {
		told = new(*told).WithHint("%s That needs INSERT; for a file, use walle load --skip-existing.", told.Hint)
	}
	if o.durable+o.unknown > 0 && in.spool != nil && !in.spool.fitsGroup() { // any other code would promise that nothing was appended
		cause := strings.TrimSpace(fmt.Sprintf("The cause was error %s, %s. %s", told.Code, told.Message, told.Detail))
		told = s.Node().Describe(&engine.Error{Op: "append", Stream: in.plan.desc.ID, Name: in.plan.desc.Name, Kind: engine.KindUnknown,
			Detail: fmt.Sprintf("The first %d of the %d rows are in the stream, and the next %d may be. %s", o.durable, in.spool.rows, o.unknown, cause),
			Hint:   "Find out how many rows the stream has got, and copy only the others."})
	}
	return told.WithFact("rows_appended", o.durable).WithFact("rows_unknown", o.unknown)
}
