package session

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/status"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/admin"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
)

// The commit of a draft:
//
//  1. It checks all that could refuse the rows, and tests the existing rows against the new rules.
//  2. It writes one entry to the catalog. If another transaction has won a race, nothing has changed.
//  3. It waits for the sequencers of the changed tables, and validates the new rules.
//  4. It appends to the new tables, and to the existing stream last. So the row in which a migration tool records its
//     work proves that all the rest is there.
//
// Only step 2 is atomic. From there on the commit ignores cancels and the loss of its client, and any failure is error 08007,
// since all other codes promise that nothing has happened. The exception is a draft that only adds or replaces rules of one
// table, since step 3 can take all of that back.

// commit ends the draft, and appends all rows of the transaction. It returns the outcome for the existing stream.
func (d *draft) commit(ctx context.Context) (engine.AppendResult, error) {
	s := d.session
	var done *admin.Commit
	err := d.repeating(ctx, func() (err error) {
		if err := d.prepare(ctx); err != nil {
			return err
		}
		if d.Changes().IsEmpty() { // a repetition has found everything done
			done = new(admin.Commit)
			return nil
		}
		done, err = d.Propose(ctx, adminSession{s})
		return err
	})
	if err != nil {
		d.outcome = s.node.Explain(failure.Ended(ctx, err)).Code
		return engine.AppendResult{}, failure.Ended(ctx, err)
	}
	d.outcome = "ok"
	defer done.Close()
	for id, table := range done.Tables {
		s.view.Counters.move(id, table.ID)
	}
	rest := pendingAppends{session: s, groups: d.groups()}
	rest.redirect(done)
	s.tx.dropDraft()

	lasting, cancel := s.unlimited.Uninterrupted(ctx)
	defer cancel()
	s.shared.outlivesClient = true
	defer func() { s.shared.outlivesClient = false }()
	if err := done.Validate(lasting); err != nil && done.IsUndone() {
		s.audit.Write("transaction", "outcome", "taken back")
		return engine.AppendResult{}, err
	} else if err != nil {
		return engine.AppendResult{}, rest.errHalfDone(err, "New constraints may have been taken back, or may not be valid.")
	}
	r, err := rest.appendAll(lasting)
	if err = cmp.Or(err, done.Unconfirmed); err != nil {
		return r, rest.errHalfDone(err, "")
	}
	return r, nil
}

// groups returns those that have rows, in the order of step 4.
func (d *draft) groups() (list []*Group) {
	tx := &d.session.tx
	for _, t := range d.Changes().Tables() {
		if g := tx.rowsOf(t.ID()); g != nil && t.Before == nil {
			list = append(list, g)
		}
	}
	if !tx.group.Empty() {
		list = append(list, &tx.group)
	}
	return list
}

// prepare is step 1 for the transaction's rows. It also gives the draft the counters of its new tables.
func (d *draft) prepare(ctx context.Context) error {
	s := d.session
	if _, err := d.Refresh(ctx); err != nil {
		return err
	}
	if err := cmp.Or(d.checkLoss(), s.checkReads(), s.out.box.AwaitAppends(ctx)); err != nil {
		return err
	}
	for _, g := range d.groups() {
		if err := d.tryRows(ctx, g); err != nil {
			return err
		}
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
		if _, err := d.Add(ctx, set); err != nil {
			return err
		}
	}
	return nil
}

// tryRows returns the error that the append of a group would get now.
func (d *draft) tryRows(ctx context.Context, g *Group) error {
	s := d.session
	if g.shared == nil {
		return cmp.Or(g.claim.Err(), g.claim.checkStored(&engine.AppendRequest{First: g.first}), checkDisks(ctx, s.node, g.desc()))
	}
	// Step 4 vouches that the rows know all rules of the table, which includes any that came between them and the ALTER.
	if t, changed := d.Changes().Table(g.desc().ID); changed && t.Before != nil && t.Before.Schema != nil && !g.planned.Knows(t.Before.Schema) {
		return errRowsOutdated(t.After.Name)
	}
	trial := g.trialUpTo(len(g.payloads))
	trial.unchanged, trial.repeats = g.unchanged, g.repeats
	r, err := s.shared.try(ctx, trial).verdict(ctx)
	if err != nil || skipsAll(r) {
		return err
	}
	return cmp.Or(checkStoredIn(s.node, d.Snapshot(), g.desc()), checkDisks(ctx, s.node, g.desc()))
}

// checkDisks returns an error if too many members of a stream take no new entries. One that does not answer may take them.
func checkDisks(ctx context.Context, n *Node, d *state.Desc) error {
	spaces := n.cfg.Engine.Status.Spaces(ctx, d.Config.Nodes())
	hasRoom := func(member replication.NodeID) bool {
		return !slices.ContainsFunc(spaces, func(s status.NodeSpace) bool { return s.Node == member && s.Full() })
	}
	if d.Config.Majority(hasRoom) {
		return nil
	}
	return &engine.Error{Op: "append", Kind: engine.KindDiskFull, Stream: d.ID, Name: d.Name}
}

// pendingAppends is step 4.
type pendingAppends struct {
	session *Session
	groups  []*Group // that have yet to be appended

	appended []string // the tables that have got their rows
	rows     int      // of those tables
	unknown  int      // the rows of the first group, if they may have been appended
	names    []string // of groups
}

// redirect addresses the groups to their tables as the entry has made them.
func (p *pendingAppends) redirect(done *admin.Commit) {
	s := p.session
	for _, g := range p.groups {
		if g.shared != nil {
			table, changed := done.Tables[g.desc().ID]
			if changed { // or S10 would refuse the rows for having missed the transaction's own changes
				g.planned = sequencer.PlannedAt(s.tx.statementTime, table.Schema)
			} else {
				table = *g.desc()
			}
			to := s.shared.open(&table)
			to.name, to.writer, to.permitted = table.Name, g.shared.writer, true
			g.shared = to
		}
		p.names = append(p.names, quote.Delimited(g.desc().Name))
	}
}

func (p *pendingAppends) appendAll(ctx context.Context) (r engine.AppendResult, err error) {
	s := p.session
	for ; len(p.groups) > 0; p.groups, p.names = p.groups[1:], p.names[1:] {
		g, rows := p.groups[0], len(p.groups[0].payloads)
		if g == &s.tx.group {
			r, err = s.appendNow(ctx)
		} else {
			s.meter.CountGroup(g)
			_, err = s.shared.submit(ctx, g, s.shared.request(g)).await(ctx)
		}
		if err != nil {
			if s.node.Explain(err).Code == p.unknownCode() {
				p.unknown = rows
			}
			return r, err
		}
		p.appended, p.rows = append(p.appended, p.names[0]), p.rows+rows
	}
	return r, nil
}

// unknownCode is 08007, which only the table of kinds may give.
func (p *pendingAppends) unknownCode() string {
	return p.session.node.Explain(&engine.Error{Kind: engine.KindUnknown}).Code
}

// errHalfDone says what stands after a failure in step 3 or 4.
func (p *pendingAppends) errHalfDone(cause error, rules string) error {
	told, missing := p.session.node.Explain(cause), p.names
	detail := []string{"Its changes of tables, roles and privileges are committed."}
	if rules != "" {
		detail = append(detail, rules)
	}
	if len(p.appended) > 0 {
		detail = append(detail, fmt.Sprintf("The rows for %s were appended.", strings.Join(p.appended, ", ")))
	}
	if p.unknown > 0 {
		detail, missing = append(detail, fmt.Sprintf("The rows for %s may have been appended.", missing[0])), missing[1:]
	}
	if len(missing) > 0 {
		detail = append(detail, fmt.Sprintf("The rows for %s were not appended.", strings.Join(missing, ", ")))
	}
	detail = append(detail, fmt.Sprintf("The cause was error %s, %s.", told.Code, told.Message), told.Detail)
	return pgerror.Newf(p.unknownCode(), "the transaction was committed only in part").
		WithDetail("%s", strings.TrimSpace(strings.Join(detail, " "))).
		WithHint("Do not repeat all of it. Look at its tables, and add the rows and constraints that are missing.").
		WithFact("ddl_committed", true).WithFact("rows_appended", p.rows).WithFact("rows_unknown", p.unknown)
}
