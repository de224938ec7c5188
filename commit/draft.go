package commit

import (
	"slices"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// Draft has the changes of a transaction. One goroutine owns it.
type Draft struct {
	*catalog.Draft
	notes
}

// notes is what the statements of a draft have told its commit, apart from their changes.
type notes struct {
	// Revoked has the scopes of the statements that take rights away. Their client has to learn of nodes that miss the commit.
	Revoked []rights.Scope

	forced []replication.StreamID // see NoteForce. Savepoints share the list, so it is never changed in place
}

// NewDraft returns a draft without changes.
func NewDraft(c *catalog.Catalog) *Draft { return &Draft{Draft: catalog.NewDraft(c)} }

// Savepoint is a state of a Draft to go back to.
type Savepoint struct {
	View  *state.Snapshot
	notes notes
}

// Savepoint returns the present state.
func (d *Draft) Savepoint() Savepoint { return Savepoint{d.Snapshot(), d.notes} }

// RollbackTo returns to a savepoint, or with a snapshot of the catalog as its View to the beginning.
func (d *Draft) RollbackTo(p Savepoint) {
	d.Reset(p.View)
	d.notes = p.notes
}

// NoteForce records whether a statement that takes a table's name has said FORCE.
func (d *Draft) NoteForce(table state.Desc, force bool) {
	switch {
	case d.isForced(table.ID) == force:
	case force:
		d.forced = append(slices.Clip(d.forced), table.ID)
	default:
		d.forced = slices.DeleteFunc(slices.Clone(d.forced), func(id replication.StreamID) bool { return id == table.ID })
	}
}

func (d *Draft) isForced(table replication.StreamID) bool { return slices.Contains(d.forced, table) }

// forcesAll reports whether each statement that takes a name from a table has said FORCE.
func (d *Draft) forcesAll() bool {
	return !slices.ContainsFunc(d.Changes().Tables(), func(t state.DraftTable) bool { return t.LosesName() && !d.isForced(t.ID()) })
}

// victims lists the tables that lose their names with FORCE, or those that do without, and the consumers of the dropped ones.
func (d *Draft) victims(now *state.Snapshot, forced bool) (list []state.Desc) {
	for _, t := range d.Changes().Tables() {
		if !t.LosesName() || d.isForced(t.ID()) != forced {
			continue
		}
		list = append(list, *t.Before)
		if t.After == nil {
			list = slices.AppendSeq(list, now.ConsumersOf(t.ID()))
		}
	}
	return list
}
