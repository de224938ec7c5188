package catalog

import (
	"cmp"
	"context"
	"errors"

	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
)

// Draft holds the uncommitted catalog changes of one transaction, such as a CREATE TABLE followed by a GRANT. The
// changes stay in the session's memory, and other sessions cannot see them, until package commit calls Publish. A
// rollback just discards the Draft.
//
// The transaction's own statements must see its changes. So Snapshot returns a view: the node's newest snapshot with
// the changes applied on top. A Draft takes no locks. Instead, it reapplies the changes whenever the catalog has
// moved on. If they no longer apply, for example because another session has dropped the table, the transaction fails
// with an *OvertakenError.
//
// state.Draft has the rules for applying the changes. This type adds the parts that wait or use the network. One
// goroutine owns a Draft.
type Draft struct {
	// Statements creates, alters and drops tables and indexes, and changes rights, in the draft instead of the catalog.
	Statements *Statements
	// Role is the role of the running statement.
	Role rights.OID

	catalog  *Catalog
	user     rights.OID      // see NewDraft
	view     *state.Snapshot // the changes, on top of the newest snapshot to which they applied
	tried    state.Edition   // the last catalog to which Snapshot has tried to apply the changes
	conflict error           // why the changes did not apply to that catalog, or nil
}

// NewDraft returns a draft without changes. The parameter user is the role that has signed in, or 0 if the draft has
// no client. That role must remain a member of the statements' roles until the commit.
func NewDraft(c *Catalog, user rights.OID) *Draft {
	d := &Draft{catalog: c, user: user}
	d.Statements = &Statements{catalog: c, cfg: &c.cfg, draft: d}
	d.Reset(c.Snapshot())
	return d
}

// Snapshot returns the newest catalog with the draft's changes applied. After a conflict, it keeps returning the last
// view in which the changes applied.
func (d *Draft) Snapshot() *state.Snapshot {
	if base := d.catalog.Snapshot(); base.Edition() != d.tried {
		var view *state.Snapshot
		d.tried = base.Edition()
		if view, d.conflict = d.Changes().On(base); d.conflict == nil && d.user != 0 {
			d.conflict = d.Changes().CheckUser(base, d.user)
		}
		if d.conflict == nil {
			d.view = view
		}
	}
	return d.view
}

// Changes returns what the transaction has done so far.
func (d *Draft) Changes() *state.Draft { return d.view.Draft() }

// Reset rolls the draft back to view, which is an earlier result of Snapshot.
func (d *Draft) Reset(view *state.Snapshot) {
	d.view, d.tried, d.conflict = view, view.Edition().Base(), nil
}

// OvertakenError means that a draft conflicts with a change that another transaction has committed first. The draft
// has had no effect.
type OvertakenError struct{ Cause error }

func (e *OvertakenError) Error() string { return e.Cause.Error() }

// Check returns an *OvertakenError if the draft's changes no longer apply to this node's snapshot.
func (d *Draft) Check() error {
	d.Snapshot()
	if d.conflict != nil {
		return overtakenBy(d.conflict)
	}
	return nil
}

// overtakenBy returns the error for a draft that the fold refuses, although each of its statements had succeeded.
func overtakenBy(refusal error) error {
	if errors.As(refusal, new(*state.MarkedError)) || errors.Is(refusal, state.ErrAbandoned) || engine.KindOf(refusal) == engine.KindQuota {
		return refusal
	}
	return &OvertakenError{refusal}
}

// Refresh is like Snapshot, but first catches up with every change that was made on any node before the call.
func (d *Draft) Refresh(ctx context.Context) (*state.Snapshot, error) {
	if _, err := d.catalog.Refresh(ctx); err != nil {
		return nil, err
	}
	err := d.Check()
	return d.view, err
}

// Add applies a change to the view that Snapshot or Refresh has returned last.
func (d *Draft) Add(ch state.Change) (state.Outcome, error) {
	view, out := d.view.Try(ch, d.Role)
	switch {
	case errors.Is(out.Err, state.ErrRightsMovedOn):
		return out, &OvertakenError{&state.ConflictError{}}
	case view.Draft().EntryBytes() > rpc.MaxChange:
		return out, errTooManyChanges
	case errors.As(out.Err, new(*state.MarkedError)):
		// After a conflict the view no longer follows the catalog, so it would keep the mark for ever.
		return out, cmp.Or(d.Check(), out.Err)
	}
	d.view = view
	return out, out.Err
}

// create implements Statements.create for a draft.
func (d *Draft) create(ctx context.Context, name state.Ref, req state.CreateRequest) (_ state.Desc, existed bool, _ error) {
	view, err := d.Refresh(ctx)
	if err != nil {
		return state.Desc{}, false, err
	}
	if found, exists := view.Find(name); exists {
		return found, true, nil
	}
	ch, err := state.NewStream(view, req, d.catalog.Survey.ViewOfDisks(ctx, view))
	if err != nil {
		return state.Desc{}, false, err
	}
	out, err := d.Add(ch)
	return out.Desc, false, err
}

// change implements Statements.change for a draft.
func (d *Draft) change(ctx context.Context, op string, name state.Ref, guard Guard, of func(state.Desc) state.Change) (state.Desc, error) {
	view, err := d.Refresh(ctx)
	if err != nil {
		return state.Desc{}, name.Named(err)
	}
	found, exists := view.Find(name)
	if !exists {
		return state.Desc{}, name.ErrorOf(op, engine.KindNoStream)
	}
	if err := guard.check(found); err != nil {
		return state.Desc{}, err
	}
	if err := d.Check(); err != nil {
		return state.Desc{}, err
	}
	out, err := d.Add(of(found))
	return out.Desc, name.Named(err)
}

// changeRights implements Statements.ChangeRights for a draft.
func (d *Draft) changeRights(ctx context.Context, by rights.OID, edit func(*rights.Edit) error) error {
	view, err := d.Refresh(ctx)
	if err != nil {
		return err
	}
	entry, err := rightsEntry(view, by, edit)
	if entry != nil {
		_, err = d.Add(entry)
	}
	return err
}

// Committed is the result of Publish.
type Committed struct {
	// Tables has the tables that exist afterwards, by the ids that they had in the draft.
	Tables map[replication.StreamID]state.Desc
	// Unheard has the nodes that may not know of changed rights yet.
	Unheard UnheardNodes
	// Lost is the *UnheardError for a table that was dropped or renamed, or nil. Redefined is the *UnheardError for a
	// table whose columns have changed, or nil.
	Lost, Redefined error
}

// Publish commits the draft's changes in one entry, and waits until the writers of the changed tables know of them.
// The arguments are those of state.Draft.Entry. After an error nothing has changed, unless the error is of
// KindUnknown.
func (d *Draft) Publish(ctx context.Context, commit state.CommitID, nameless map[replication.StreamID]replication.StreamID) (Committed, error) {
	c, st, changes := d.catalog, d.catalog.Statements, d.Changes()
	ctx, cancel := c.bounded(ctx)
	defer cancel()
	entry := changes.Entry(commit, nameless)
	if err := d.checkEntry(ctx, entry); err != nil {
		return Committed{}, err
	}
	tables := changes.Tables()
	awaitLeases := make([]func() error, len(tables))
	forTables(tables, func(i int, t state.DraftTable) {
		if t.After == nil {
			awaitLeases[i] = st.watchLease(ctx, *t.Before)
		}
	})
	out, err := c.Propose(ctx, "change", entry)
	if out.Err != nil {
		return Committed{}, overtakenBy(out.Err)
	} else if err != nil {
		return Committed{}, err
	}
	done, unheard := Committed{Tables: make(map[replication.StreamID]state.Desc)}, make([]error, len(tables))
	forTables(tables, func(i int, t state.DraftTable) {
		if (t.LosesName() || t.IsRedefined()) && out.Tables[i].Pending == nil {
			unheard[i] = st.awaitWriterInformed(ctx, out.Tables[i].Desc)
		}
		if t.After == nil && unheard[i] == nil {
			unheard[i] = awaitLeases[i]()
		}
	})
	for i, t := range tables {
		if t.After != nil {
			done.Tables[t.ID()] = out.Tables[i].Desc
		}
		if unheard[i] != nil && t.LosesName() {
			done.Lost = unheard[i]
		} else if unheard[i] != nil {
			done.Redefined = unheard[i]
		}
	}
	if changes.ChangesRights() {
		done.Unheard = st.spreadRights(ctx)
	} else {
		st.spread(ctx)
	}
	return done, nil
}

// checkEntry returns an error if the entry of the draft is certain to fail.
func (d *Draft) checkEntry(ctx context.Context, entry state.Change) error {
	c, st := d.catalog, d.catalog.Statements
	for _, t := range d.Changes().Tables() {
		var err error
		if t.IsRedefined() {
			err = checkSchema(t.After.Schema)
		} else if t.Before == nil || t.After == nil {
			err = st.awaitRemaining(ctx)
		}
		if err != nil {
			return err
		}
	}
	// The fold does not check the rights of the statements' roles. Check them even if the catalog has not changed since
	// the last statement, because it may have changed between that statement's own check and its call of Add.
	d.tried = state.Edition{}
	if _, err := d.Refresh(ctx); err != nil {
		return err
	}
	return c.checkSize(entry)
}

var errTooManyChanges = &state.ListError{Of: "bytes of changed tables and rights in a transaction", Most: rpc.MaxChange,
	Hint: "Make the changes in several transactions."}

// checkSize returns an error if an entry of a commit is too large.
func (c *Catalog) checkSize(entry state.Change) error {
	if len(state.EncodeChange(c.Snapshot().ClusterVersion(), 0, entry)) > rpc.MaxChange {
		return errTooManyChanges
	}
	return nil
}

// forTables calls the given function for each table, concurrently.
func forTables(tables []state.DraftTable, do func(int, state.DraftTable)) {
	var running errgroup.Group
	running.SetLimit(logsAtOnce)
	for i, t := range tables {
		running.Go(func() error {
			do(i, t)
			return nil
		})
	}
	_ = running.Wait() // the goroutines return no errors
}

// IsOvertaken reports whether err's chain contains an *OvertakenError.
func IsOvertaken(err error) bool { return errors.As(err, new(*OvertakenError)) }
