package session

import (
	"context"
	"errors"

	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/relation"
)

// A session calls upwards only through the interfaces of this file. The protocol implements them with pointers, so a
// call allocates nothing. Only the session's goroutine calls them.

// Conversation is what a session needs of the prepared statements, their plans and the table of statements.
type Conversation interface {
	Running

	// PreparedStatements is for pg_prepared_statements.
	PreparedStatements() []pgcatalog.PreparedStatement
	// DropPlans forgets the cached plans, because the settings that they were made with have changed.
	DropPlans()
	// IsIrrevocable reports whether no rollback can undo a statement: see close_group.go.
	IsIrrevocable(sql.Statement) bool

	// Pin pins the streams of the running statement, which also brings the catalog up to date. It returns ErrOutdated
	// if the statement's plan has not been checked yet and no longer matches the catalog.
	Pin(ctx context.Context, tables []relation.Relation, growing bool) (relation.Snapshot, error)
	// MayReplan reports whether ErrOutdated would make the running statement start again with a new plan.
	MayReplan() bool
}

// Running is the part of a Conversation that the running statement may use.
type Running interface {
	// CheckUnpinned checks for an outdated plan, as Pin does. It is for a statement that shows a stream's columns
	// without reading the stream.
	CheckUnpinned() error
	// VisitFollowing calls the function accept for each statement that has arrived behind the running one, until that
	// function returns false. An unknown statement is passed as nil. VisitFollowing never waits for the client, and may
	// stop early. It returns the offset in the client's input up to which the messages were accepted.
	VisitFollowing(running sql.Statement, accept func(sql.Statement) bool) (until int64)
}

// Portals has the portals and cursors of a session. They follow its transaction and its savepoints, which count from 0.
type Portals interface {
	// ReadHeld reads the rows that cursors WITH HOLD need after a commit. Once the commit has succeeded, KeepHeld keeps
	// those cursors.
	ReadHeld(context.Context) error
	KeepHeld()
	// EndTransaction closes all portals and cursors that KeepHeld has not kept.
	EndTransaction()
	ReleaseSavepoint(n int)
	RollbackTo(n int)
	// Cursors is for pg_cursors.
	Cursors() []pgcatalog.Cursor
}

// ReadAhead lets the INSERTs of a transaction block that arrive together share one round trip to the sequencer.
type ReadAhead interface {
	// UndecidedRows returns the rows with ON CONFLICT whose trials are still running. It returns nil unless the
	// running INSERT may be postponed. The rows join the transaction's group once their trials accept them.
	UndecidedRows() *Group
	// Await returns the result of the running INSERT, which the callback finish computes once the trial is answered. If
	// the INSERT may be postponed, Await returns a placeholder immediately.
	Await(ctx context.Context, trial *Group, finish func(context.Context) (*Result, error)) (*Result, error)
}

// ErrOutdated ends a statement that has had no effect yet, so that the protocol can plan it again.
var ErrOutdated = errors.New("the plan is outdated")
