package commit

import (
	"slices"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// Draft holds the catalog changes that a transaction has made, but not committed. The transaction's own statements see
// the changes, and other sessions do not. For example, after CREATE TABLE in a transaction block, the table exists
// only in the draft until Commit.Run publishes it. One goroutine owns a Draft.
type Draft struct {
	*catalog.Draft
	notes
}

// notes holds what the statements of a draft have recorded for the commit, apart from their catalog changes.
type notes struct {
	// Revoked lists the scopes of the statements that revoke privileges. The client has to be told if a node has not
	// learned of such a commit.
	Revoked []rights.Scope

	forced []replication.StreamID // see NoteForce. Savepoints share the list, so it is never changed in place
}

// NewDraft returns a draft without changes. The arguments are those of catalog.NewDraft.
func NewDraft(c *catalog.Catalog, user rights.OID) *Draft {
	return &Draft{Draft: catalog.NewDraft(c, user)}
}

// Savepoint is a state of a Draft that RollbackTo can restore.
type Savepoint struct {
	View  *state.Snapshot
	notes notes
}

// Savepoint returns the present state.
func (d *Draft) Savepoint() Savepoint { return Savepoint{d.Snapshot(), d.notes} }

// RollbackTo returns to a savepoint. To discard all changes, pass a Savepoint whose View is a snapshot of the catalog.
func (d *Draft) RollbackTo(p Savepoint) {
	d.Reset(p.View)
	d.notes = p.notes
}

// NoteForce records whether the statement that drops or renames a table specified FORCE.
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

// forcesAll reports whether every statement that drops or renames a table specified FORCE.
func (d *Draft) forcesAll() bool {
	return !slices.ContainsFunc(d.Changes().Tables(), func(t state.DraftTable) bool { return t.LosesName() && !d.isForced(t.ID()) })
}

// victims lists the tables that the draft drops or renames, and the consumers of the dropped tables. If the parameter
// forced is true, the list covers the statements that specified FORCE. Otherwise it covers the remaining statements.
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
