package session

import (
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/commit"
	"github.com/walle-log/walle/pgfront/admin"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/pgerror"
)

// draft holds a transaction's uncommitted changes to tables, roles and rights. No other session sees it before the
// commit, and a rollback only has to forget it. The session itself sees the newest catalog with these changes: see
// Catalog.
//
//	draft_rows.go    the rows and counters of its new tables, and the rows that it cannot have
//	draft_commit.go  its commit
//
// A statement that is a whole transaction needs no draft. It changes the catalog directly, as the statements about
// streams do.
type draft struct {
	*commit.Draft
	session *Session
	tables  newTables
	outcome string // for the audit trail

	// statements are the statements that made the changes. If another transaction changes the same objects first, the
	// session runs them again. The field becomes nil when the transaction runs any other kind of statement, because
	// the client may then rely on what it has seen of the changes.
	statements     []draftedStatement
	statementBytes int64
	kept           memory.Charge
	queries        []memory.TextCharge // the query texts that the statements keep alive
}

type draftedStatement func(context.Context, admin.Session) error

// Catalog returns the catalog as the session's statements see it.
func (s *Session) Catalog() *state.Snapshot {
	if s.tx.draft != nil {
		return s.tx.draft.Snapshot()
	}
	return s.node.cfg.Catalog.Snapshot()
}

// changes returns the draft's changes to the catalog, or nil if d is nil.
func (d *draft) changes() *state.Draft {
	if d == nil {
		return nil
	}
	return d.Changes()
}

// RunDrafted runs a command that a transaction can roll back.
func (s *Session) RunDrafted(ctx context.Context, stmt sql.Statement, run func(context.Context, admin.Session) error) error {
	if !needsDraft(s, stmt) {
		if err := s.CloseGroup(ctx, stmt); err != nil {
			return err
		}
		s.batch.restart = nil // the statement below takes effect at once, so a restart must not repeat it
		err := run(ctx, adminSession{s})
		// Record the change, because a later statement may fail, for example after the drop of an independent table.
		s.batch.changed = s.batch.changed || err == nil
		return err
	}
	if s.tx.draft == nil {
		s.tx.draft = newDraft(s)
	}
	query, err := s.account.KeepText(stmt.WholeText())
	if err != nil {
		return err
	}
	s.tx.draft.queries = append(s.tx.draft.queries, query)
	return s.tx.draft.run(ctx, sql.OwnFootprint(stmt), run)
}

// needsDraft reports whether a statement's change has to wait for the end of its transaction.
func needsDraft(s *Session, stmt sql.Statement) bool {
	known := s.Catalog()
	names := takenNames(stmt)
	isIndependent := func(n sql.Name) bool {
		d, _ := known.Stream(n.Name)
		return d.Independent == state.On
	}
	switch {
	case s.tx.block:
		return true
	case slices.ContainsFunc(names, isIndependent): // see checkIndependent
		return false
	case s.tx.draft != nil || !s.tx.group.Empty() || !s.batch.isAtLast():
		return true
	}
	indexes, _ := stmt.(*sql.DropIndex)
	return len(names) > 1 || (indexes != nil && len(indexes.Indexes) > 1)
}

// takenNames returns the tables that lose their names, because the statement drops or renames them.
func takenNames(stmt sql.Statement) []sql.Name {
	switch stmt := stmt.(type) {
	case *sql.DropTable:
		return stmt.Tables
	case *sql.AlterStream:
		if _, renames := stmt.Action.(sql.RenameStream); renames {
			return []sql.Name{stmt.Stream}
		}
	}
	return nil
}

func newDraft(s *Session) *draft {
	d := &draft{Draft: commit.NewDraft(s.node.cfg.Catalog, s.access.SignedIn), session: s, outcome: "rolled back"}
	if s.tx.group.Empty() {
		d.statements = []draftedStatement{}
	}
	return d
}

// ExposeDraft is called before a statement that may show the draft's changes to the client. From then on the draft
// cannot be rebuilt. ExposeDraft returns an error if another transaction has already made a conflicting change.
func (t *Transaction) ExposeDraft() error {
	t.draft.statements = nil
	return explainOvertaken(t.draft.Check())
}

// run runs a statement that adds to the draft. The parameter footprint is the memory of the statement's syntax tree.
func (d *draft) run(ctx context.Context, footprint int64, statement draftedStatement) error {
	s := d.session
	d.Role = s.access.Role()
	err := d.repeating(ctx, func() error {
		before := d.Snapshot()
		if err := statement(ctx, adminSession{s}); err != nil {
			return err
		}
		return d.checkStatement(before)
	})
	if d.statements != nil {
		d.statements, d.statementBytes = append(d.statements, statement), d.statementBytes+footprint
	}
	if err == nil {
		err = explainKept(d.kept.Keep(s.account, d.Changes().Bytes()+d.statementBytes))
	}
	if d.Changes() == nil && err == nil && len(s.tx.savepoints) == 0 { // there was nothing to do, as with IF NOT EXISTS
		s.tx.dropDraft()
	}
	return err
}

// maxRepetitions limits how often one statement or commit rebuilds the draft.
const maxRepetitions = 100

// repeating calls the function step. If another transaction has committed a conflicting change first, repeating
// rebuilds the draft and calls the function again. This lets programs that start at the same time all send the same
// CREATE … IF NOT EXISTS and GRANT.
func (d *draft) repeating(ctx context.Context, step func() error) error {
	err := step()
	for n := 0; n < maxRepetitions && catalog.IsOvertaken(err) && d.isRepeatable(); n++ {
		if failed := d.repeat(ctx); failed == nil && d.isRepeatable() {
			err = step()
		} else if !catalog.IsOvertaken(failed) {
			break
		}
	}
	return explainOvertaken(err)
}

func (d *draft) isRepeatable() bool {
	return d.statements != nil && d.Changes().MeansSame(d.session.node.cfg.Catalog.Snapshot())
}

func (d *draft) repeat(ctx context.Context) error {
	d.RollbackTo(commit.Savepoint{View: d.session.node.cfg.Catalog.Snapshot()})
	for _, statement := range d.statements {
		if err := statement(ctx, quietSession{adminSession{d.session}}); err != nil {
			return err
		}
	}
	return nil
}

// quietSession drops the notices of repeated statements, which the client has already received.
type quietSession struct{ admin.Session }

func (quietSession) Notice(string, *pgerror.Error) {}

// errOvertaken is the cause of the errors that explainOvertaken makes.
var errOvertaken = errors.New("the transaction was overtaken")

func explainOvertaken(err error) error {
	overtaken, ok := errors.AsType[*catalog.OvertakenError](err)
	if !ok {
		return err
	}
	detail := "Another transaction has changed a relation that this one changes, or what depends on it."
	if conflict, ok := overtaken.Cause.(*state.ConflictError); ok && conflict.Table == "" {
		detail = "Another transaction has changed roles or privileges."
	} else if ok {
		detail = "Another transaction has changed relation \"" + conflict.Table + "\", or has taken one of its names."
	}
	message := "could not serialize access due to concurrent DDL"
	if errors.Is(overtaken.Cause, state.ErrAbandoned) {
		message = "the commit was interrupted while it validated new constraints"
		detail = "Other nodes could not reach this one for a while, or another session has used FORCE on one of its tables."
	}
	return pgerror.Newf(pgerrcode.SerializationFailure, "%s", message).WithCause(errOvertaken).
		WithDetail("%s", detail).WithHint("Nothing was changed. Repeat the transaction.")
}

// checkIndependent refuses to drop or rename an independent table in a draft. The table's members may keep using the
// old name for as long as they are cut off from the catalog. So the transaction could not give the name to another
// table, and its commit would not be atomic.
func checkIndependent(t state.DraftTable) error {
	if t.LosesName() && t.Before.Independent == state.On {
		return pgerror.Newf(pgerrcode.ActiveSQLTransaction, "cannot drop or rename independent table \"%s\" inside a transaction block", t.Before.Name).
			WithHint("Send the statement by itself, with autocommit.")
	}
	return nil
}

// committedName returns the name by which other sessions and nodes know a stream.
func (d *draft) committedName(desc *state.Desc) string {
	if t, ok := d.changes().Table(desc.ID); ok && t.Before != nil {
		return t.Before.Name
	}
	return desc.Name
}

// draftSavepoint is a state of a draft that a rollback can restore. The zero value is the state before the draft's
// first statement.
type draftSavepoint struct {
	changes commit.Savepoint
	rows    int // the result of newTables.savepoint
}

// savepoint returns the draft's current state, and roughly how much memory that state keeps alive. d may be nil.
func (d *draft) savepoint() (p draftSavepoint, size int64) {
	if d == nil {
		return p, 0
	}
	const viewBytes = 64 << 10
	return draftSavepoint{changes: d.Savepoint(), rows: d.tables.savepoint()}, viewBytes
}

// rollbackTo restores the draft to a savepoint. As in PostgreSQL, it does not rewind the counters of tables that were
// created before the savepoint. It even keeps the counter of a dropped table, since a rollback to an earlier
// savepoint can bring that table back.
func (d *draft) rollbackTo(p draftSavepoint) {
	undone, saved := d.Changes(), p.changes.View.Draft()
	if undone != saved {
		d.session.audit.Write("transaction", "outcome", "rolled back to a savepoint")
	}
	d.RollbackTo(p.changes)
	d.tables.rollbackTo(p.rows)
	for id := range undone.ChangedSince(saved) {
		if _, moved := d.tables.counters[id]; moved && !saved.HasCreated(id) {
			d.session.view.Counters.move(id, 0)
			delete(d.tables.counters, id)
		}
	}
}

// release returns the draft's memory to the account, and forgets its provisional ids.
func (d *draft) release() {
	if d.Changes() != nil {
		d.session.audit.Write("transaction", "outcome", d.outcome)
	}
	d.kept.Release()
	for i := range d.queries {
		d.queries[i].Release()
	}
	d.tables.kept.Release()
	for id := range d.tables.counters {
		d.session.view.Counters.move(id, 0)
	}
}
