package admin

import (
	"cmp"
	"context"
	"slices"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// Draft has the changes of a transaction, and does at its COMMIT what a statement outside a transaction does around its
// own change of the catalog: it evicts the readers of consumers, and validates new rules.
type Draft struct {
	*catalog.Draft
	draftNotes
}

// draftNotes is what the statements of a draft have told its commit, apart from their changes.
type draftNotes struct {
	forced      []replication.StreamID // see noteForce. Savepoints share the list, so it is never changed in place
	takesRights bool                   // as for changeRights
}

// Savepoint is a state of a Draft to go back to.
type Savepoint struct {
	View  *state.Snapshot
	notes draftNotes
}

// Savepoint returns the present state.
func (d *Draft) Savepoint() Savepoint { return Savepoint{d.Snapshot(), d.draftNotes} }

// RollbackTo returns to a savepoint, or with a snapshot of the catalog as its View to the beginning.
func (d *Draft) RollbackTo(p Savepoint) {
	d.Reset(p.View)
	d.draftNotes = p.notes
}

// NewDraft returns a draft without changes.
func NewDraft(c *catalog.Catalog) *Draft { return &Draft{Draft: catalog.NewDraft(c)} }

// refresh is Session.Snapshot, with every change that had been made on any node when the call began.
func refresh(ctx context.Context, s Session) (*state.Snapshot, error) {
	if d := s.Draft(); d != nil {
		return d.Refresh(ctx)
	}
	return s.Cluster().Catalog.Refresh(ctx)
}

// noteForce records whether a statement that takes a table's name has said FORCE. d may be nil.
func (d *Draft) noteForce(table state.Desc, force bool) {
	switch {
	case d == nil, d.isForced(table.ID) == force:
	case force:
		d.forced = append(slices.Clip(d.forced), table.ID)
	default:
		d.forced = slices.DeleteFunc(slices.Clone(d.forced), func(id replication.StreamID) bool { return id == table.ID })
	}
}

func (d *Draft) isForced(table replication.StreamID) bool { return slices.Contains(d.forced, table) }

// Commit is a draft that the catalog has taken. The caller must close it.
type Commit struct {
	// Tables is as in catalog.Committed.
	Tables map[replication.StreamID]state.Desc
	// Unconfirmed is an error if a session may still use a former name, former columns or former rights.
	Unconfirmed error

	validations []*validation
	isOneSchema bool // all that it changes is the schema of one table
}

// Propose tests the rows against the new rules once more, and writes the entry. From then on it ignores a cancellation.
// After an error, nothing has changed unless the outcome is unknown.
func (d *Draft) Propose(ctx context.Context, s Session) (_ *Commit, err error) {
	changes := d.Changes()
	c := &Commit{isOneSchema: isOneSchema(changes)}
	defer func() {
		if err != nil {
			c.Close()
		}
	}()
	for _, t := range changes.Tables() {
		if !t.IsRedefined() {
			continue
		}
		schema, wanted := unvalidated(t.Before.Schema, t.After.Schema)
		if wanted.isEmpty() {
			continue
		}
		v := newValidation(s, *t.Before, schema, wanted)
		c.validations = append(c.validations, v)
		if err := v.begin(ctx); err != nil {
			return nil, err
		}
		v.prepare(schema)
		changes = changes.WithSchema(t.ID(), schema)
	}
	gentle, forced := newEviction(s, false), newEviction(s, true)
	defer gentle.end(context.WithoutCancel(ctx))
	defer forced.end(context.WithoutCancel(ctx))
	if err := gentle.clear(ctx, d.lostConsumers(s, false)); err != nil {
		return nil, err
	}
	if err := forced.clear(ctx, d.lostConsumers(s, true)); err != nil {
		return nil, err
	}
	if err := context.Cause(ctx); err != nil {
		return nil, err
	}
	lasting, cancel := s.Uninterrupted(ctx)
	defer cancel()
	done, err := d.Commit(lasting, changes)
	if err != nil {
		return nil, gentle.judge(forced.judge(err))
	}
	judge := gentle
	if d.forcesAll() {
		judge = forced
	}
	c.Tables, c.Unconfirmed = done.Tables, cmp.Or(judge.judge(done.Lost), judgeUnheard(done.Redefined))
	if d.takesRights {
		c.Unconfirmed = cmp.Or(c.Unconfirmed, judgeUnheardRights(s, done.Unheard))
	}
	return c, nil
}

// lostConsumers lists the consumers of the tables that are dropped with FORCE, or of those that are dropped without.
func (d *Draft) lostConsumers(s Session, forced bool) (list []state.Desc) {
	for _, t := range d.Changes().Tables() {
		if t.After == nil && d.isForced(t.ID()) == forced {
			list = slices.AppendSeq(list, s.Cluster().Catalog.Snapshot().ConsumersOf(t.ID()))
		}
	}
	return list
}

// forcesAll reports whether each statement that takes a name from a table has said FORCE.
func (d *Draft) forcesAll() bool {
	return !slices.ContainsFunc(d.Changes().Tables(), func(t state.DraftTable) bool { return t.LosesName() && !d.isForced(t.ID()) })
}

// Validate makes the new rules valid, or takes those of a table back. It goes on after a failure, and returns the first.
func (c *Commit) Validate(ctx context.Context) (first error) {
	for _, v := range c.validations {
		if err := v.finish(ctx, c.Tables[v.before.ID]); first == nil {
			first = err
		}
	}
	return first
}

// IsUndone reports whether a failure of Validate has left nothing of the draft.
func (c *Commit) IsUndone() bool { return c.isOneSchema && c.validations[0].isUndone }

func isOneSchema(changes *state.Draft) bool {
	tables := changes.Tables()
	if len(tables) != 1 || changes.ChangesRights() {
		return false
	}
	t := tables[0]
	return t.IsRedefined() && !t.LosesName() && t.Before.Indexes.Created().Sum() == t.After.Indexes.Created().Sum()
}

// Close frees the memory of the validations.
func (c *Commit) Close() {
	for _, v := range c.validations {
		v.close()
	}
}

// unvalidated returns the schema for the entry of a draft, and the rules that are still to be validated then. The
// transaction has seen these as valid, but other sessions may append rows without them until the entry.
func unvalidated(before, drafted *state.Schema) (_ *state.Schema, wanted rules) {
	s := new(*drafted)
	s.Columns, s.Checks, s.Keys = slices.Clone(s.Columns), slices.Clone(s.Checks), slices.Clone(s.Keys)
	for i, c := range slices.Backward(s.Checks) {
		if c.NotValid || (i < len(before.Checks) && !before.Checks[i].NotValid) {
			continue
		}
		if column, _ := maybeNotNullOf(c); c.Dropped && hasBecomeNotNull(s, c) {
			s.Checks[i].Dropped = false
			s.UndoNotNull(column, before)
		}
		if !s.Checks[i].Dropped {
			s.Checks[i].NotValid, wanted.checks = true, append(wanted.checks, i)
		}
	}
	allowsNull := func(position int) bool { return !s.Columns[position-1].NotNull }
	for _, k := range s.ValidKeys() {
		wasValid := k.Number <= len(before.Keys) && !before.Keys[k.Number-1].NotValid
		isImplied := hasTwin(k, before.FurtherKeys()) && !(k.Constraint == state.PrimaryKey && slices.ContainsFunc(k.Columns, allowsNull))
		if !wasValid && !isImplied {
			k.NotValid, wanted.keys = true, append(wanted.keys, k.Number-1)
			k.Building = k.Number <= len(before.Keys) && before.Keys[k.Number-1].Building
		}
	}
	return s, wanted
}
