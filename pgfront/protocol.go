package pgfront

import (
	"context"
	"errors"

	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/relation"
)

// A session calls upwards only through the three interfaces of this file. The protocol implements them with pointers, so a
// call allocates nothing. Only the session's goroutine calls them.

// protocol is what a session needs of the prepared statements, their plans and the table of statements.
type protocol interface {
	// preparedStatements is for pg_prepared_statements.
	preparedStatements() []pgcatalog.PreparedStatement
	// statementNamed returns the prepared statement with a name, or nil.
	statementNamed(name string) sql.Statement
	// dropPlans forgets the cached plans, which were made with other settings.
	dropPlans()
	// isIrrevocable reports whether no rollback can undo a statement: see close_group.go.
	isIrrevocable(sql.Statement) bool

	// pin pins the streams of the running statement. That brings the catalog up to date, so it returns errOutdated if the
	// statement has yet to be checked, and its plan no longer fits.
	pin(ctx context.Context, tables []relation.Relation, growing bool) (relation.Snapshot, error)
	// checkUnpinned makes that check for a statement that shows the columns of a stream which it does not read.
	checkUnpinned() error
	// mayReplan reports whether errOutdated would make the running statement start again with a new plan.
	mayReplan() bool
}

// portalSet has the portals and cursors of a session. They follow its transaction and its savepoints, which count from 0.
type portalSet interface {
	// readHeld reads the rows that cursors WITH HOLD need after a commit. Once that has succeeded, keepHeld keeps them.
	readHeld(context.Context) error
	keepHeld()
	// endTransaction closes all others.
	endTransaction()
	releaseSavepoint(n int)
	rollbackTo(n int)
	// cursors is for pg_cursors.
	cursors() []pgcatalog.Cursor
}

// readAhead lets the INSERTs of a transaction block that arrive together share one round trip to the sequencer.
type readAhead interface {
	// undecidedRows returns the rows with ON CONFLICT whose trials are under way, or nil unless the running INSERT may be
	// postponed. They enter the transaction's group when their trials have accepted them.
	undecidedRows() *group
	// await returns the result of the running INSERT, which finish makes once the trial has its answer. If the INSERT may be
	// postponed, it returns a stand-in at once.
	await(ctx context.Context, trial *group, finish func(context.Context) (*result, error)) (*result, error)
}

// errOutdated ends a statement that has had no effect yet, so that the protocol can plan it again.
var errOutdated = errors.New("the plan is outdated")
