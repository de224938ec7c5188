package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/admin"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
)

// Package commit carries out the steps of committing a draft. This file supplies the transaction's rows, and tells
// the client what has been committed if the last step fails. That error is 08007, since all other codes promise that
// nothing has happened.

// commit ends the draft, and appends all rows of the transaction. It returns the outcome for the existing stream.
func (d *draft) commit(ctx context.Context) (engine.AppendResult, error) {
	s, rows := d.session, &draftRows{draft: d}
	var done admin.Committed
	err := d.repeating(ctx, func() (err error) {
		if err := d.prepare(ctx); err != nil {
			return err
		}
		rows.isBehind = s.shared.sequencer != nil && s.shared.sequencer.Failed()
		done, err = admin.Commit(ctx, adminSession{s}, rows)
		return err
	})
	if err != nil {
		d.outcome = s.node.Explain(failure.Ended(ctx, err)).Code
		return engine.AppendResult{}, failure.Ended(ctx, err)
	}
	if done.Unappended != nil || done.Unconfirmed != nil {
		return rows.result, rows.errHalfDone(done)
	}
	return rows.result, nil
}

// prepare checks the rows of the new tables, and gives the draft their counters.
func (d *draft) prepare(ctx context.Context) error {
	s := d.session
	if _, err := d.Refresh(ctx); err != nil {
		return err
	}
	if err := cmp.Or(s.tx.CheckCopies(), s.checkReads(), s.out.box.AwaitAppends(ctx)); err != nil {
		return err
	}
	var filled []*Group
	for _, t := range d.Changes().Tables() {
		if g := s.tx.rowsOf(t.ID()); g != nil && t.Before == nil {
			if _, err := s.shared.try(ctx, g.wholeTrial()).verdict(ctx); err != nil {
				return err
			}
			filled = append(filled, g)
		}
	}
	if err := checkStoredSum(ctx, s.node, d.Snapshot(), filled); err != nil {
		return err
	}
	for _, t := range d.Changes().Tables() {
		c, moved := d.tables.counters[t.ID()]
		if !moved {
			continue
		}
		if _, counts := t.After.Schema.CounterIndex(); !counts {
			continue
		}
		set := &state.CounterSet{ID: t.ID(), Value: c.Last, Called: true}
		if c.Announced == c.Last+1 {
			set.Value, set.Called = c.Announced, false
		}
		if _, err := d.Add(set); err != nil {
			return err
		}
	}
	return nil
}

// wholeTrial returns a copy of g for a dry run that applies the same checks as the real append.
func (g *Group) wholeTrial() *Group {
	trial := g.trialUpTo(len(g.payloads))
	trial.unchanged, trial.repeats = g.unchanged, g.repeats
	return trial
}

// draftRows implements commit.Rows for a transaction.
type draftRows struct {
	draft    *draft
	isBehind bool // an append that the client has pipelined before the transaction has failed

	// The method Append sets the following fields.
	filled   int    // the number of rows for the new tables
	existing string // the existing stream that the transaction appends to, if any
	rows     int    // the number of rows for that stream
	result   engine.AppendResult
}

func (r *draftRows) Fills(id replication.StreamID) bool { return r.draft.session.tx.rowsOf(id) != nil }

func (r *draftRows) Resume() {
	if series := r.draft.session.shared.sequencer; series != nil && !r.isBehind {
		series.Resume()
	}
}

// fillsAtOnce is how many new tables a commit fills at a time. Each table has to choose its sequencer first, which
// takes several round trips and syncs.
const fillsAtOnce = 32

// Fill appends the rows of the new tables. It returns the error of the first table whose append has failed for a reason
// of its own, and not merely because another append has failed.
func (r *draftRows) Fill(ctx context.Context, tables []state.DraftTable, nameless []state.Desc) error {
	for first := 0; first < len(tables); first += fillsAtOnce {
		var running []submission
		for i := first; i < min(first+fillsAtOnce, len(tables)); i++ {
			running = append(running, r.startFill(ctx, tables[i], nameless[i]))
		}
		var failed error
		for _, fill := range running {
			if err := r.awaitFill(ctx, fill); err != nil && (failed == nil || errors.Is(failed, sequencer.ErrBehind)) {
				failed = err
			}
		}
		if failed != nil {
			return failed
		}
	}
	return nil
}

// startFill starts to append the rows of one new table. The parameter nameless is the table as the commit has created
// it, still without a name, so that other sessions cannot find it. startFill leaves the transaction's group unchanged,
// so that the commit can try again.
func (r *draftRows) startFill(ctx context.Context, t state.DraftTable, nameless state.Desc) submission {
	s := r.draft.session
	g := *s.tx.rowsOf(t.ID())
	nameless.Name = t.After.Name // errors should show the table's real name
	s.redirect(&g, &nameless)
	g.shared.name = ""
	return s.shared.submit(ctx, &g, s.shared.request(&g))
}

func (r *draftRows) awaitFill(ctx context.Context, fill submission) error {
	s := r.draft.session
	_, err := fill.await(ctx)
	switch {
	case err == nil || s.node.Explain(err).Code != unknownCode(s):
		return err
	case ctx.Err() != nil:
		return context.Cause(ctx)
	}
	return &engine.Error{Op: "append", Stream: fill.group.desc().ID, Name: fill.group.desc().Name, Kind: engine.KindNoQuorum,
		Detail: "The new table's replicas did not confirm its rows in time.", Hint: hintSharedNoQuorum}
}

// redirect points a group at the table that the commit has created or changed. The commit has already checked the
// rights and the quota.
func (s *Session) redirect(g *Group, table *state.Desc) {
	to := s.shared.open(table)
	to.name, to.writer, to.isAdmitted = table.Name, g.shared.writer, true
	g.shared = to
	// Otherwise rule S10 of package sequencer would refuse the rows as older than the table's columns.
	g.planned = sequencer.PlannedAt(s.tx.statementTime, table.Schema)
}

func (r *draftRows) Try(ctx context.Context) (*state.Desc, error) {
	d, s := r.draft, r.draft.session
	g := &s.tx.group
	if g.Empty() {
		return nil, nil
	}
	if g.shared == nil {
		// The append follows the publication, so it needs the privilege that the role has with the draft's changes.
		permitted := cmp.Or(g.claim.Capped(), g.claim.permit.CheckIn(d.Snapshot()))
		return g.desc(), cmp.Or(g.claim.Err(), permitted, g.claim.checkStored(&engine.AppendRequest{First: g.first}))
	}
	trial := g.wholeTrial()
	if t, changed := d.Changes().Table(g.desc().ID); changed && t.Before.Schema != nil {
		// The commit vouches for these rows, so they must have been checked against all of the table's rules. That
		// includes rules that were added between the INSERT and the ALTER.
		if !g.planned.Knows(t.Before.Schema) {
			return nil, errRowsOutdated(t.After.Name)
		}
		marked, _ := s.node.cfg.Catalog.Snapshot().StreamByID(t.ID())
		// The committed catalog may now show temporary copies of the draft's new checks (the trial rules of package
		// commit). The rows have already passed those checks, so the sequencer must not refuse the rows as older than
		// the copies.
		trial.planned = sequencer.PlannedAt(s.tx.statementTime, marked.Schema)
	}
	verdict, err := s.shared.try(ctx, trial).verdict(ctx)
	if err != nil || skipsAll(verdict) {
		return nil, err
	}
	return g.desc(), checkStoredIn(s.node, d.Snapshot(), g.desc())
}

// Append ends the draft, and appends the rows for the existing stream. The catalog changes are published by now, so the
// append goes on even if the client disconnects.
func (r *draftRows) Append(ctx context.Context, tables map[replication.StreamID]state.Desc) (err error) {
	s := r.draft.session
	for id, table := range tables {
		s.view.Counters.move(id, table.ID)
		if g := s.tx.rowsOf(id); g != nil && state.IsProvisional(id) {
			s.meter.CountGroup(g)
			r.filled += len(g.payloads)
		}
	}
	r.draft.outcome = "ok"
	s.tx.dropDraft()
	g := &s.tx.group
	if g.Empty() {
		return nil
	}
	if g.shared == nil {
		claim := g.claim
		claim.isAdmitted = true
		defer func() { claim.isAdmitted = false }()
	} else if table, changed := tables[g.desc().ID]; changed {
		s.redirect(g, &table)
	} else {
		g.shared = new(*g.shared)
		g.shared.isAdmitted = true
	}
	s.shared.outlivesClient = true
	defer func() { s.shared.outlivesClient = false }()
	r.existing, r.rows = g.desc().Name, len(g.payloads)
	r.result, err = s.appendNow(ctx)
	return err
}

// unknownCode returns SQLSTATE 08007. It goes through Explain, because only the table of error kinds may produce that
// code.
func unknownCode(s *Session) string {
	return s.node.Explain(&engine.Error{Kind: engine.KindUnknown}).Code
}

// errHalfDone returns the error for a commit that has published its catalog changes but failed afterwards. The error
// says which parts are committed.
func (r *draftRows) errHalfDone(done admin.Committed) error {
	s := r.draft.session
	told, appended, unknown := s.node.Explain(cmp.Or(done.Unappended, done.Unconfirmed)), r.filled, 0
	detail := "Its changes of tables, roles and privileges are committed, with the rows of its new tables."
	switch {
	case r.existing == "":
	case done.Unappended == nil:
		detail += fmt.Sprintf(" The rows for %s were appended.", quote.Delimited(r.existing))
		appended += r.rows
	case told.Code == unknownCode(s):
		detail += fmt.Sprintf(" The rows for %s may have been appended.", quote.Delimited(r.existing))
		unknown = r.rows
	default:
		detail += fmt.Sprintf(" The rows for %s were not appended.", quote.Delimited(r.existing))
	}
	return pgerror.Newf(unknownCode(s), "the transaction was committed only in part").
		WithDetail("%s", strings.TrimSpace(fmt.Sprintf("%s The cause was error %s, %s. %s", detail, told.Code, told.Message, told.Detail))).
		WithHint("Do not repeat all of it. Add the rows that are missing.").
		WithFact("ddl_committed", true).WithFact("rows_appended", appended).WithFact("rows_unknown", unknown)
}
