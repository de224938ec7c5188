package commit

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
)

// Node has the parts of a node that a commit uses.
type Node struct {
	Catalog   *catalog.Catalog
	Engine    *engine.Engine
	Sequencer *sequencer.Service
}

// Session is the client of a commit.
type Session interface {
	// Uninterrupted returns a context that only a shutdown ends, for work that must not stop halfway.
	Uninterrupted(context.Context) (context.Context, context.CancelFunc)
	// Holds reports whether the session has claimed a stream, and a majority has just renewed its lease.
	Holds(context.Context, replication.StreamID) bool
	// WaitForLease returns the context of a wait for another session's lease, to which lock_timeout applies.
	WaitForLease(context.Context) (_ context.Context, end func())
}

// Rows are those of a transaction: for any of its new tables, and for one existing stream.
type Rows interface {
	// Fills reports whether there are rows for the new table with a provisional id.
	Fills(id replication.StreamID) bool
	// Fill appends them to a nameless table. Its error must not say that the outcome is unknown: the table will be dropped.
	Fill(ctx context.Context, id replication.StreamID, nameless state.Desc) error
	// Try returns the error that the rows for the existing stream would get now. The stream is nil if it would get none.
	Try(context.Context) (*state.Desc, error)
	// Append follows every commit that is published, and appends those rows. tables is as in catalog.Committed.
	Append(ctx context.Context, tables map[replication.StreamID]state.Desc) error
}

// NoRows is for a statement that is a whole transaction.
type NoRows struct{}

func (NoRows) Fills(replication.StreamID) bool                                   { return false }
func (NoRows) Fill(context.Context, replication.StreamID, state.Desc) error      { return nil }
func (NoRows) Try(context.Context) (*state.Desc, error)                          { return nil, nil }
func (NoRows) Append(context.Context, map[replication.StreamID]state.Desc) error { return nil }

// Commit is the commit of a draft. The functions are needed only for a draft that gives an existing table new rules.
type Commit struct {
	Node
	Session Session
	Draft   *Draft
	Rows    Rows
	// Test returns an error if a row of a table violates some rules. The table has the name and the schema of the draft.
	Test func(context.Context, state.Desc, Rules) error
	// TypeOf returns the type of a column as SQL.
	TypeOf func(state.Definition) string
	// AwaitKeys waits until the members of a table have indexed its keys up to an entry, or cannot.
	AwaitKeys func(context.Context, state.Desc, replication.EntryID)
}

// Result is a commit that is published.
type Result struct {
	catalog.Committed
	// Forced says that each statement which takes a name has said FORCE, and so accepts Committed.Lost.
	Forced bool
	// Unappended is the error of step 4, or nil.
	Unappended error
}

// Run takes the steps. Until step 3, ctx can cancel it. After an error, nothing has changed unless the error is of
// KindUnknown: then the commit may be published, without step 4.
func (c Commit) Run(ctx context.Context) (Result, error) {
	a := attempt{Commit: c, gentle: NewEviction(c.Catalog, c.Session, false), forced: NewEviction(c.Catalog, c.Session, true)}
	r := Result{Forced: c.Draft.forcesAll()}
	err := attempting(func() (err error) {
		r.Committed, err = a.run(ctx)
		return err
	})
	a.gentle.End(ctx)
	a.forced.End(ctx)
	if err != nil {
		return Result{}, err
	}
	lasting, cancel := c.Session.Uninterrupted(ctx)
	defer cancel()
	r.Unappended = c.Rows.Append(lasting, r.Tables)
	for _, t := range a.trials {
		if t.leavesKeyUnindexed() {
			c.AwaitKeys(ctx, r.Tables[t.table.ID()], t.last)
		}
	}
	return r, nil
}

// errMovedOn ends an attempt whose streams another statement has changed meanwhile.
var errMovedOn = errors.New("the commit has to begin again")

// abandonedMax is how many attempts of one commit may be abandoned for it, or lose their reservations.
const abandonedMax = 5

// attempting calls try until that has an outcome which another attempt would not change.
func attempting(try func() error) error {
	for abandoned := 0; ; {
		err := try()
		if errors.Is(err, state.ErrAbandoned) {
			abandoned++
		} else if err != errMovedOn && !errors.As(err, new(*state.MarkedError)) {
			return err
		}
		if abandoned == abandonedMax {
			return err
		}
	}
}

// attempt is the steps 1 to 3.
type attempt struct {
	Commit
	gentle, forced *Eviction

	// Each run sets these anew.
	prepared *catalog.Preparation
	victims  map[*Eviction][]state.Desc
	trials   []*trial
	filled   []state.DraftTable
	nameless []state.Desc // one for each of filled
}

func (a *attempt) run(ctx context.Context) (catalog.Committed, error) {
	a.prepared, a.trials, a.filled, a.nameless = a.Catalog.Preparations.Begin(), nil, nil, nil
	defer a.prepared.End(ctx)
	if err := a.plan(ctx); err != nil {
		return catalog.Committed{}, err
	}
	if err := a.prepare(ctx); err != nil {
		return catalog.Committed{}, err
	}
	if err := a.work(ctx); err != nil {
		if ctx.Err() == nil && a.prepared.IsAbandoned() { // the error may only be about a nameless table that is gone
			err = state.Abandoned()
		}
		return catalog.Committed{}, err
	}
	return a.publish(ctx)
}

func (a *attempt) evictions() []*Eviction { return []*Eviction{a.gentle, a.forced} }

// plan finds out what has to be prepared, and refuses early what is certain to fail.
func (a *attempt) plan(ctx context.Context) error {
	if err := a.reserve(ctx); err != nil {
		return err
	}
	for _, t := range a.Draft.Changes().Tables() {
		switch {
		case t.Before == nil && a.Rows.Fills(t.ID()):
			if err := a.checkRoom(ctx, t.After); err != nil {
				return err
			}
			a.filled = append(a.filled, t)
		case t.IsRedefined():
			wanted := Unproven(t.Before.Schema, t.After.Schema)
			if wanted.IsEmpty() {
				continue
			}
			trial, err := a.planTrial(ctx, t, wanted)
			if err != nil {
				return err
			}
			a.trials = append(a.trials, trial)
		}
	}
	if len(a.trials) > 0 { // each abandoned trial uses up a table's limits, and a full quota can refuse a migration for hours
		if err := a.tryRows(ctx); err != nil {
			return err
		}
	}
	switch {
	case len(a.filled) > 0:
		return a.Catalog.Versions.Requires(ctx, state.Version14, "Creating a table and inserting into it in one transaction")
	case len(a.trials) > 0:
		return a.Catalog.Versions.Requires(ctx, state.Version14, "Adding a key, a check or NOT NULL to an existing table")
	}
	return nil
}

// reserve waits for the other commits that are changing the draft's tables, and takes step 1 of its evictions.
func (a *attempt) reserve(ctx context.Context) error {
	for _, t := range a.Draft.Changes().Tables() {
		e := a.gentle
		if a.Draft.isForced(t.ID()) {
			e = a.forced
		}
		if err := e.awaitOtherCommit(ctx, t.ID()); err != nil {
			return err
		}
	}
	if err := a.Draft.Check(); err != nil {
		return err
	}
	a.victims = make(map[*Eviction][]state.Desc)
	for _, e := range a.evictions() {
		a.victims[e] = a.Draft.victims(a.Catalog.Snapshot(), e.force)
		if len(a.victims[e]) == 0 {
			continue
		}
		if err := e.Clear(ctx, a.victims[e]); err != nil {
			return err
		}
	}
	return nil
}

// prepare is step 1.
func (a *attempt) prepare(ctx context.Context) (err error) {
	marks, isNeeded := a.markings()
	if !isNeeded || !hasMarks(a.Catalog) {
		return nil
	}
	var tables []state.StreamCreated
	for _, t := range a.filled {
		tables = append(tables, t.Creation())
	}
	a.nameless, err = a.prepared.Prepare(ctx, tables, marks)
	if catalog.IsOvertaken(err) { // the fault may be a consumer's, which is not in the draft
		return cmp.Or(a.Draft.Check(), errMovedOn)
	}
	return err
}

// markings returns the marks of the commit, and whether it has anything to prepare.
//
// It marks all existing tables that it changes, and not only those that need it. Otherwise step 3 might have to wait for
// another commit, which in turn waits for one of these marks.
func (a *attempt) markings() (marks []state.Marking, isNeeded bool) {
	isNeeded = len(a.filled)+len(a.trials) > 0
	for _, t := range a.Draft.Changes().Tables() {
		if t.Before == nil {
			continue
		}
		m := state.MarkingOf(t.Before, t.After == nil || (t.LosesName() && !t.Before.Sequenced()))
		if i := slices.IndexFunc(a.trials, func(trial *trial) bool { return trial.table.ID() == t.ID() }); i >= 0 {
			m.Checks, m.Keys = a.trials[i].checks, a.trials[i].keys
		}
		marks, isNeeded = append(marks, m), isNeeded || t.Cascade
	}
	for _, e := range a.evictions() {
		for _, m := range e.markings(a.victims[e]) {
			if _, isTable := a.Draft.Changes().Table(m.ID); !isTable {
				marks = append(marks, m)
			}
			isNeeded = true
		}
	}
	return marks, isNeeded
}

// work is step 2. The rows for the existing stream come last, so that little can happen between their trial and step 4.
func (a *attempt) work(ctx context.Context) error {
	for _, e := range a.evictions() {
		if err := cmp.Or(e.renew(ctx, a.victims[e]), e.checkCovered(a.Draft.victims(a.Catalog.Snapshot(), e.force), a.victims[e])); err != nil {
			return err
		}
	}
	for i, t := range a.filled {
		if err := a.Rows.Fill(ctx, t.ID(), a.nameless[i]); err != nil {
			return err
		}
	}
	if err := a.validate(ctx); err != nil {
		return err
	}
	return a.tryRows(ctx)
}

// tryRows returns the error that step 4 would get now.
func (a *attempt) tryRows(ctx context.Context) error {
	existing, err := a.Rows.Try(ctx)
	if err != nil || existing == nil {
		return err
	}
	return a.checkRoom(ctx, existing)
}

// validate takes the steps of trial.go, for all tables together.
func (a *attempt) validate(ctx context.Context) error {
	needsGrace := slices.ContainsFunc(a.trials, (*trial).needsGrace)
	if needsGrace {
		backoff.Sleep(ctx, a.Engine.Patience.For(appendGrace))
	}
	for _, t := range a.trials {
		if t.isBuilding() {
			a.AwaitKeys(ctx, a.current(t.table), t.last)
		}
	}
	if needsGrace || slices.ContainsFunc(a.trials, (*trial).isBuilding) {
		if err := a.prepared.EnforceTrial(ctx); err != nil {
			return err
		}
	}
	for _, t := range a.trials {
		d := a.current(t.table)
		if err := a.Sequencer.AwaitChecked(ctx, d); err != nil { // even without trial rules, the sequencer must know the mark
			return err
		}
		d.Name, d.Schema, d.Mark = t.table.After.Name, t.table.After.Schema, state.Mark{}
		if err := a.Test(ctx, d, t.wanted); err != nil {
			return err
		}
	}
	return nil
}

// current returns an existing table of a draft as the catalog has it, or has had it last.
func (n Node) current(t state.DraftTable) state.Desc {
	if d, exists := n.Catalog.Snapshot().StreamByID(t.ID()); exists {
		return d
	}
	return *t.Before
}

// publish is step 3, which also checks the rights of the statements again.
func (a *attempt) publish(ctx context.Context) (catalog.Committed, error) {
	if err := context.Cause(ctx); err != nil || a.Draft.Changes().IsEmpty() {
		return catalog.Committed{}, err
	}
	nameless := make(map[replication.StreamID]replication.StreamID)
	for i, t := range a.filled {
		nameless[t.ID()] = a.nameless[i].ID
	}
	lasting, cancel := a.Session.Uninterrupted(ctx) // or a cancel would leave the outcome unknown
	defer cancel()
	done, err := a.Draft.Publish(lasting, a.prepared.Commit(), nameless)
	for _, e := range a.evictions() {
		e.note(err)
	}
	return done, err
}
