package sequencer

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
)

// A node makes rows with the columns that it knows, and ALTER does not wait for a node that is cut off:
//
//  1. DROP COLUMN returns, but node B has not heard of it.
//  2. An INSERT on B puts a value into the dropped column, and waits for the sequencer.
//  3. The network returns. The row is acknowledged, and its value is hidden.
//
// ALTER does wait for the sequencer, which therefore refuses such rows (S10). But it must accept the rows of
// statements that began before the change, or every ALTER would make running writers fail. The sequencer tells the two
// cases apart by the time of day. If B's clock is behind by more than catalog.ColumnsGrace, its old columns are
// accepted for that much longer.
//
// For a new check, this grace ends when the check becomes Fenced, because the validation must see all rows that were
// made without the check. The fence of a trial check remains after the trial check is gone, because the check that
// replaces it needs the fence too.
//
// The sequencer itself can test a key, NOT NULL, and a check that only refuses nulls. So these need no grace, and only
// the rows that violate them are refused.

// Planned lets the sequencer detect rows that were made with outdated columns. It is a period of time, which starts
// at the last change of columns that the statement knew of, and ends shortly before the statement began. The
// statement should have seen any change within that period, but did not. The zero value is an empty period.
type Planned struct{ after, before int64 } // in microseconds

// PlannedAt returns the period for a statement that began at the given wall-clock time and uses the given columns.
func PlannedAt(began time.Time, columns *state.Schema) (p Planned) {
	if columns == nil {
		return p
	}
	const step = 10_000 // round down, so that consecutive requests in a pipe can share a period
	p.before = began.Add(-catalog.ColumnsGrace).UnixMicro() / step * step
	p.after = columns.ChangedAt()
	return p
}

// Then is called when another statement adds rows to a group whose period is p. It returns the group's new period. If
// the earlier rows were made without a check, the whole group still counts as made without that check.
func (p Planned) Then(began time.Time, columns *state.Schema) Planned {
	next := PlannedAt(began, columns)
	if p != (Planned{}) && slices.ContainsFunc(columns.Checks, p.lacks) {
		next.after = p.after
	}
	return next
}

// lacks reports whether the rows were made without the check c, and the sequencer cannot test c by itself. A dropped check
// counts only if it is Fenced.
func (p Planned) lacks(c state.Check) bool {
	if c.Since <= p.after || (c.Dropped && !c.Fenced) {
		return false
	}
	_, isNotNull := c.NotNullColumn()
	return !isNotNull
}

// lacksKeyOf reports whether err is a conflict in a key that the statement did not know of. Such a conflict must
// count as a failure, which stops the session's later appends (S7). The session expected no conflict, so it may have
// sent later appends without waiting for this answer.
func (p Planned) lacksKeyOf(err error, columns *state.Schema) bool {
	conflict, ok := errors.AsType[*VersionError](err)
	return ok && p != (Planned{}) && conflict.Further > 0 && columns.FurtherKey(conflict.Further).Since > p.after
}

// isTrialConflict reports whether err is a conflict in a trial key, which is a key that a transaction is adding but
// has not committed yet. That transaction may still be abandoned, so the client must not conclude that its row
// exists.
func (q *sequencer) isTrialConflict(err error) bool {
	conflict, ok := errors.AsType[*VersionError](err)
	return ok && q.mark.IsTrialKey(conflict.Further)
}

// Misses reports whether one of the columns was redefined in the period, or a check was added.
func (p Planned) Misses(columns *state.Schema) bool {
	isMissed := func(c state.Check) bool { return p.lacks(c) && (c.Fenced || c.Since < p.before) }
	if p != (Planned{}) && columns != nil && slices.ContainsFunc(columns.Checks, isMissed) {
		return true
	}
	for i := 0; columns != nil && i < len(columns.Columns); i++ {
		former := columns.Columns[i].Former
		for n := len(former) - 1; n >= 0 && former[n].Until.UnixMicro() > p.after; n-- {
			if former[n].Until.UnixMicro() < p.before {
				return true
			}
		}
	}
	return false
}

// misses reports whether the request was made for outdated columns: a row has a null that is refused now, the
// statement has missed a change of columns, or OnConflict names a key that does not exist.
func (r *Request) misses(columns *state.Schema) bool {
	if columns == nil {
		return false
	}
	lacksTarget := func(c OnConflict) bool {
		n := c.Further()
		return n > 0 && (n > len(columns.Keys) || columns.FurtherKey(n).Dropped)
	}
	return HasRefusedNull(columns, r.Rows) || r.Planned.Misses(columns) || slices.ContainsFunc(r.OnConflict, lacksTarget)
}

// HasRefusedNull reports whether a row has a null that the sequencer refuses, because of a NOT NULL that was added later, or a
// check that only refuses nulls.
func HasRefusedNull(columns *state.Schema, rows [][]byte) bool {
	hasNull := func(column int) bool {
		return slices.ContainsFunc(rows, func(data []byte) bool { return columns.IsNull(data, column) })
	}
	for _, c := range columns.Checks {
		if i, isNotNull := c.NotNullColumn(); isNotNull && !c.Dropped && hasNull(i) {
			return true
		}
	}
	for i := 0; columns.Table && i < len(columns.Columns); i++ {
		if columns.Columns[i].BecameNotNull() && hasNull(i) {
			return true
		}
	}
	return false
}

func outdatedColumns() *engine.Error {
	return refusal(engine.KindMoving, "The stream's columns have changed.")
}

// changeKeys resets the sequencer's state after a further key was added or dropped. The undecided requests were parsed
// for the former keys. Their pipes end cleanly, so the senders send these requests again (S4).
func (q *sequencer) changeKeys() error {
	if err := cmp.Or(q.flight.await(q.ctx), q.flight.err()); err != nil {
		return err
	}
	why := refusal(engine.KindNoQuorum, "The table's unique keys have changed.")
	why.Node = q.service.cfg.Self
	q.startOver(why)
	return nil
}

// AwaitChecked returns once every row that was made without one of d's constraints is either committed or can never
// be. It puts this node's catalog version into the request's signature, which makes the sequencer catch up with that
// version first, as it does for a fence (writer.go).
func (s *Service) AwaitChecked(ctx context.Context, d state.Desc) error {
	known := signature{checked: s.cfg.Catalog.Snapshot().Version()}
	return s.awaitTaken(ctx, Request{Stream: d.ID, Name: d.Name, Timeout: timeoutDefault, signature: known})
}
