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

// draft is what a transaction has done to tables, roles and rights. No other session sees it before the commit, and a
// rollback only has to forget it. The session itself sees the newest catalog with these changes: see Catalog.
//
//	draft_rows.go    the rows and counters of its new tables, and the rows that it cannot have
//	draft_commit.go  its commit
//
// A statement that is a whole transaction needs no draft. It changes the catalog directly, as those about streams do.
type draft struct {
	*commit.Draft
	session *Session
	tables  newTables
	outcome string // for the audit trail

	// statements are those that have made the changes. It is nil once the transaction has run any other kind, whose
	// client may rely on what it has seen of them. Until then, a lost race only makes the session run them again.
	statements     []draftedStatement
	statementBytes int64
	kept           memory.Charge
	queries        []memory.TextCharge // which the statements keep alive
}

type draftedStatement func(context.Context, admin.Session) error

// Catalog returns the catalog as the session's statements see it.
func (s *Session) Catalog() *state.Snapshot {
	if s.tx.draft != nil {
		return s.tx.draft.Snapshot()
	}
	return s.node.cfg.Catalog.Snapshot()
}

// changes returns nil if d is nil.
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
		s.batch.restart = nil // what follows must not happen twice
		err := run(ctx, adminSession{s})
		s.batch.changed = s.batch.changed || err == nil // after the drop of an independent table, a later statement may fail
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

// takenNames returns the tables that a statement drops or renames.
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
	d := &draft{Draft: commit.NewDraft(s.node.cfg.Catalog), session: s, outcome: "rolled back"}
	d.User = s.access.SignedIn
	if s.tx.group.Empty() {
		d.statements = []draftedStatement{}
	}
	return d
}

// ExposeDraft precedes a statement whose client may rely on what the draft has changed. It returns an error if another
// transaction has overtaken the draft, which cannot be made anew from now on.
func (t *Transaction) ExposeDraft() error {
	t.draft.statements = nil
	return explainOvertaken(t.draft.Check())
}

// run runs a statement that adds to the draft. footprint is the memory of its syntax tree.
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

// maxRepetitions limits how often one statement or commit makes the draft anew.
const maxRepetitions = 100

// repeating calls step, and again with a new draft if another transaction has overtaken this one. So programs that start
// side by side can all send the same CREATE … IF NOT EXISTS and GRANT.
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

// quietSession sends no notices, since the client has had them.
type quietSession struct{ admin.Session }

func (quietSession) Notice(string, *pgerror.Error) {}

const messageOvertaken = "could not serialize access due to concurrent DDL"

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
	return pgerror.Newf(pgerrcode.SerializationFailure, messageOvertaken).
		WithDetail("%s", detail).WithHint("Nothing was changed. Repeat the transaction.")
}

// checkIndependent refuses to take the name of an independent table. Its members may go on using that name for as long as
// they are cut off, so neither could the transaction give it to another table, nor could its commit be all or nothing.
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

// draftSavepoint is a state of a draft to go back to. The zero value is from before its first statement.
type draftSavepoint struct {
	changes commit.Savepoint
	rows    int // see newTables.savepoint
}

// savepoint may be called on nil. size is about the memory that the result keeps alive.
func (d *draft) savepoint() (p draftSavepoint, size int64) {
	if d == nil {
		return p, 0
	}
	const viewBytes = 64 << 10
	return draftSavepoint{changes: d.Savepoint(), rows: d.tables.savepoint()}, viewBytes
}

// rollbackTo leaves the counters of the earlier tables as they are, like PostgreSQL. That includes a table that was dropped,
// since an earlier savepoint can bring it back.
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

// release ends the count of the draft's memory, and forgets its provisional ids.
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
