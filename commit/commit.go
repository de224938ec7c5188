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

// Node holds the parts of a node that a commit uses.
type Node struct {
	Catalog   *catalog.Catalog
	Engine    *engine.Engine
	Sequencer *sequencer.Service
}

// Session is the client's session on whose behalf a commit runs.
type Session interface {
	// Uninterrupted returns a context that only a shutdown ends, for work that must not stop halfway.
	Uninterrupted(context.Context) (context.Context, context.CancelFunc)
	// Holds reports whether the session has claimed a stream, and a majority has just renewed its lease.
	Holds(context.Context, replication.StreamID) bool
	// WaitForLease returns a context for waiting until another session's lease or commit ends. lock_timeout applies to it.
	WaitForLease(context.Context) (_ context.Context, end func())
}

// Rows are the rows that a transaction has inserted. They may go to any of its new tables, and to one existing stream.
type Rows interface {
	// Fills reports whether there are rows for the new table that has the given provisional id.
	Fills(id replication.StreamID) bool
	// Fill appends the rows of the given new tables to the corresponding nameless tables. Its error must not say that
	// the outcome is unknown, because the nameless tables are dropped after any error.
	Fill(ctx context.Context, tables []state.DraftTable, nameless []state.Desc) error
	// Try returns the existing stream, and the error that appending its rows would cause now. The stream is nil if the
	// transaction has no rows for an existing stream, or if all of them would be skipped.
	Try(context.Context) (*state.Desc, error)
	// Resume is called when an attempt has been abandoned. The client does not get the errors of that attempt's Fill and
	// Try, so they must not make later appends fail (rule S7 of package sequencer).
	Resume()
	// Append appends the rows for the existing stream. It is called after every commit that has been published. The
	// parameter tables has the same meaning as in catalog.Committed.
	Append(ctx context.Context, tables map[replication.StreamID]state.Desc) error
}

// NoRows implements Rows for a transaction that inserts nothing, such as a single DDL statement.
type NoRows struct{}

func (NoRows) Fills(replication.StreamID) bool                                   { return false }
func (NoRows) Fill(context.Context, []state.DraftTable, []state.Desc) error      { return nil }
func (NoRows) Try(context.Context) (*state.Desc, error)                          { return nil, nil }
func (NoRows) Resume()                                                           {}
func (NoRows) Append(context.Context, map[replication.StreamID]state.Desc) error { return nil }

// Commit publishes the changes of one Draft, and appends the rows of its transaction.
//
// For example, a transaction creates the table a, inserts into a, and adds a unique key to the table b. Run fills a
// nameless table, tests the rows of b for duplicates, and then writes one catalog entry that names the table and adds
// the key. That entry alone would not do: rows are stored in their own streams, and b takes appends all the time.
//
// Test, TypeOf and AwaitKeys are needed only if the draft adds rules to an existing table.
type Commit struct {
	Node
	Session Session
	Draft   *Draft
	Rows    Rows
	// Test returns an error if a row of the table violates one of the rules. The table is described with the name and
	// the schema that it has in the draft.
	Test func(context.Context, state.Desc, Rules) error
	// TypeOf returns the type of a column as SQL.
	TypeOf func(state.Definition) string
	// AwaitKeys waits until the table's members have indexed its keys up to the given entry, or are unable to.
	AwaitKeys func(context.Context, state.Desc, replication.EntryID)
}

// Result describes a commit that has been published.
type Result struct {
	catalog.Committed
	// Forced is true if every statement that drops or renames a table specified FORCE. The client then accepts the
	// losses that Committed.Lost reports.
	Forced bool
	// Unappended is the error from appending the rows to the existing stream (step 4 in the package comment), or nil.
	Unappended error
}

// Run performs the four steps in the package comment. ctx can cancel it until it publishes the changes (step 3).
//
// If Run returns an error, nothing has changed, unless the error is of KindUnknown. In that case the changes may have
// been published, but the rows for the existing stream have not been appended.
func (c Commit) Run(ctx context.Context) (Result, error) {
	a := attempt{Commit: c, gentle: NewEviction(c.Catalog, c.Session, false), forced: NewEviction(c.Catalog, c.Session, true)}
	r := Result{Forced: c.Draft.forcesAll()}
	err := c.Catalog.Preparations.RetryMarked(ctx, c.Session.WaitForLease, func() error {
		return attempting(func() (err error) {
			r.Committed, err = a.run(ctx)
			return a.explainAbandoned(err)
		})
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

// errMovedOn ends an attempt because another statement has changed its streams in the meantime. The commit is retried.
var errMovedOn = errors.New("the commit has to begin again")

// abandonedMax limits how many attempts of one commit may fail with state.ErrAbandoned. An attempt fails in that way
// if it is abandoned by someone else, or if it loses a reservation.
const abandonedMax = 5

// attempting calls try repeatedly, until try succeeds or returns an error that a retry would not fix.
func attempting(try func() error) error {
	for abandoned := 0; ; {
		err := try()
		if errors.Is(err, state.ErrAbandoned) {
			abandoned++
		} else if err != errMovedOn {
			return err
		}
		if abandoned == abandonedMax {
			return err
		}
	}
}

// attempt holds the state for preparing and publishing a commit (steps 1 to 3 in the package comment).
type attempt struct {
	Commit
	gentle, forced *Eviction // for the statements without FORCE, and for those with it

	// Each call of run resets the following fields.
	prepared *catalog.Preparation
	victims  map[*Eviction][]state.Desc
	trials   []*trial
	filled   []state.DraftTable
	nameless []state.Desc // one nameless table for each element of filled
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
		if ctx.Err() == nil && a.prepared.IsAbandoned() { // err may only say that a nameless table is gone
			a.Rows.Resume()
			err = state.Abandoned()
		}
		return catalog.Committed{}, err
	}
	return a.publish(ctx)
}

// explainAbandoned turns the error of an abandoned attempt into a *catalog.OvertakenError, if the attempt had trial
// rules. Those stay in their tables as dropped rules, so the draft no longer applies, and only running the statements
// again can help.
func (a *attempt) explainAbandoned(err error) error {
	if errors.Is(err, state.ErrAbandoned) && slices.ContainsFunc(a.trials, (*trial).hasRules) {
		return &catalog.OvertakenError{Cause: err}
	}
	return err
}

func (a *attempt) evictions() []*Eviction { return []*Eviction{a.gentle, a.forced} }

// plan finds out what has to be prepared. If the commit is certain to fail, plan returns the error early.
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
			if wanted := Unproven(t.Before.Schema, t.After.Schema); !wanted.IsEmpty() {
				a.trials = append(a.trials, &trial{table: t, wanted: wanted, typeOf: a.TypeOf})
			}
		}
	}
	if err := forTrials(a.trials, func(t *trial) error { return a.measure(ctx, t) }); err != nil {
		return err
	}
	for _, t := range a.trials {
		t.chooseRules()
		if err := t.table.CheckTrial(t.checks, t.keys); err != nil {
			return err
		}
	}
	// Try the rows before any trial begins. A full quota can refuse every retry of a migration for hours. Each retry would
	// leave dropped trial rules in the table's schema, where they count against the limits of keys and checks.
	if len(a.trials) > 0 {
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

// reserve returns an error if another commit is changing one of the draft's tables. Otherwise it reserves the
// streams that the draft drops or renames (step 1 of Eviction).
func (a *attempt) reserve(ctx context.Context) error {
	for _, t := range a.Draft.Changes().Tables() {
		e := a.gentle
		if a.Draft.isForced(t.ID()) {
			e = a.forced
		}
		if err := e.checkUnmarked(ctx, t.ID()); err != nil {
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

// prepare creates the nameless tables and sets the marks (step 1 in the package comment).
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
	if catalog.IsOvertaken(err) { // a consumer may have changed, which Draft.Check does not notice
		return cmp.Or(a.Draft.Check(), errMovedOn)
	}
	return err
}

// markings returns the marks that the commit sets, and whether the commit has anything to prepare.
//
// The commit marks all existing tables that it changes, even those that need no preparation. Otherwise it might have
// to wait for another commit before it can publish, while that commit waits for one of these marks: a deadlock.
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

// work renews the reservations, fills the new tables and validates the new rules (step 2 in the package comment). It
// checks the rows for the existing stream last, so that little can change between that check and their append.
func (a *attempt) work(ctx context.Context) error {
	for _, e := range a.evictions() {
		if err := cmp.Or(e.renew(ctx, a.victims[e]), e.checkCovered(a.Draft.victims(a.Catalog.Snapshot(), e.force), a.victims[e])); err != nil {
			return err
		}
	}
	if err := a.Rows.Fill(ctx, a.filled, a.nameless); err != nil {
		return err
	}
	if err := a.validate(ctx); err != nil {
		return err
	}
	return a.tryRows(ctx)
}

// tryRows returns the error that appending the rows for the existing stream would get now. It appends nothing.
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
	// Wait even for a table without trial rules. Once its sequencer knows the mark, it catches up with the catalog of
	// each sender, and so enforces a new key before it takes a row that was made with that key.
	if err := forTrials(a.trials, func(t *trial) error { return a.Sequencer.AwaitChecked(ctx, a.current(t.table)) }); err != nil {
		return err
	}
	for _, t := range a.trials {
		d := a.current(t.table)
		d.Name, d.Schema, d.Mark = t.table.After.Name, t.table.After.Schema, state.Mark{}
		if err := a.Test(ctx, d, t.wanted); err != nil {
			return err
		}
	}
	return nil
}

// current returns the catalog's current description of an existing table of a draft. If the table has been dropped
// meanwhile, current returns the description that the draft started from.
func (n Node) current(t state.DraftTable) state.Desc {
	if d, exists := n.Catalog.Snapshot().StreamByID(t.ID()); exists {
		return d
	}
	return *t.Before
}

// publish writes the catalog entry that makes the changes visible (step 3 in the package comment). The privileges that
// the statements needed are checked again at this point.
func (a *attempt) publish(ctx context.Context) (catalog.Committed, error) {
	if err := context.Cause(ctx); err != nil || a.Draft.Changes().IsEmpty() {
		return catalog.Committed{}, err
	}
	nameless := make(map[replication.StreamID]replication.StreamID)
	for i, t := range a.filled {
		nameless[t.ID()] = a.nameless[i].ID
	}
	lasting, cancel := a.Session.Uninterrupted(ctx) // cancelling now would leave the outcome unknown
	defer cancel()
	done, err := a.Draft.Publish(lasting, a.prepared.Commit(), nameless)
	for _, e := range a.evictions() {
		e.note(err)
	}
	return done, err
}
