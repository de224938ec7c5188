package pgfront

import (
	"context"
	"fmt"
	"reflect"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/admin"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/statement"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/pgerror"
)

// kind is a row of the table in statements.go: all that a session knows of a kind of statement.
type kind struct {
	needs right
	rules rules
	plan  func(*conversation, sql.Statement, []query.OID, *session.Resolver) (statement.Plan, error)
	// explainer says what the statement would do, without doing it. It is nil unless the method explain was called on
	// the row.
	explainer func(context.Context, admin.Session, sql.Statement) (*query.ExplainNode, error)

	syntax  *sql.Syntax              // nil if package sql knows the statement
	of      reflect.Type             // of the statement
	matches func(sql.Statement) bool // nil means that the row matches all statements of that type
}

// right is what a statement demands of the role that runs it.
type right uint8

const (
	anyRole   right = iota // the statement concerns only the session
	perObject              // its function checks the privileges on what it names: see package access
	superuser              // admit refuses it to all other roles
)

// rules is a set of the following flags.
type rules uint8

const none rules = 0

const (
	writes       rules = 1 << iota // a read-only transaction refuses it
	audited                        // it has a line in the audit trail, whatever its outcome
	notInBlock                     // ROLLBACK could not undo it, so a transaction block refuses it
	drafts                         // its change belongs to the transaction: see session/draft.go
	closesGroup                    // outside a block, its function first commits the rows and the draft. notInBlock does that too
	afterFailure                   // a failed transaction accepts it
	queries                        // after it, the transaction cannot change its isolation level or become writable
)

// irrevocable has the rules of statements that cannot be rolled back: see session/close_group.go.
const irrevocable = notInBlock | closesGroup

func (k *kind) has(r rules) bool { return k.rules&r != 0 }

// admit checks a statement against the right and the rules of its kind, and returns an error if the statement may not
// run now. Every way of running a statement calls admit.
func (k *kind) admit(ctx context.Context, s session.Driver, stmt sql.Statement) error {
	if k.has(irrevocable) && !s.Tx().Block() {
		s.KeepSessionChanges()
	}
	if k.has(queries) {
		s.Settings().BeginQuery()
	}
	if k.has(writes) && s.Settings().ReadOnly() {
		return errReadOnly(stmt)
	}
	if k.needs == superuser {
		if err := s.Access().MustBeSuper(stmt); err != nil {
			return err
		}
	}
	if s.Tx().HasDraft() && k.seesDraft(s.Session(), stmt) {
		if err := s.Tx().ExposeDraft(); err != nil {
			return err
		}
	}
	if k.has(notInBlock) && s.Tx().Block() {
		err := pgerror.Newf(pgerrcode.ActiveSQLTransaction, "%s cannot run inside a transaction block", stmt.Tag())
		if _, receives := stmt.(*sql.Receive); receives || sql.OfConsumer(stmt) {
			return err.WithHint("Turn autocommit on: many drivers begin a transaction by themselves.")
		}
		if k.has(audited) {
			return err.WithDetail("No rollback could undo it.").WithHint("Send it as a query of its own, with autocommit.")
		}
		return err
	}
	if err := s.AdmitToBatch(stmt); err != nil || !k.has(notInBlock) {
		return err
	}
	return s.CloseGroup(ctx, stmt)
}

// seesDraft reports whether a statement may show the draft's changes to the client. It is false for a statement that
// adds to the draft, ends it, or only begins a block.
func (k *kind) seesDraft(s *session.Session, stmt sql.Statement) bool {
	_, begins := stmt.(*sql.Begin)
	commits := k.has(irrevocable) && !s.Tx().Block()
	return !k.has(drafts|afterFailure) && !begins && !commits
}

func errReadOnly(stmt sql.Statement) error {
	what := stmt.Tag()
	if _, ok := stmt.(*sql.Copy); ok {
		what = "COPY FROM"
	}
	return pgerror.Newf(pgerrcode.ReadOnlySQLTransaction, "cannot execute %s in a read-only transaction", what)
}

// row is a kind for statements of type S. The functions below make one.
type row[S sql.Statement] struct{ *kind }

// planned makes the row for a statement that needs planning, because it has parameters or its columns depend on its
// text.
func planned[S sql.Statement](
	plan func(*session.Session, S, []query.OID, *session.Resolver) (statement.Plan, error), needs right, rules rules,
) row[S] {
	return row[S]{&kind{of: reflect.TypeFor[S](), needs: needs, rules: rules,
		plan: func(c *conversation, stmt sql.Statement, types []query.OID, r *session.Resolver) (statement.Plan, error) {
			return plan(c.Session(), stmt.(S), types, r)
		}}}
}

// protocolPlan is like planned, but passes the conversation. It is for statements about prepared statements or
// cursors, which the session does not know.
func protocolPlan[S sql.Statement](
	plan func(*conversation, S, []query.OID, *session.Resolver) (statement.Plan, error), needs right, rules rules,
) row[S] {
	return row[S]{&kind{of: reflect.TypeFor[S](), needs: needs, rules: rules,
		plan: func(c *conversation, stmt sql.Statement, types []query.OID, r *session.Resolver) (statement.Plan, error) {
			return plan(c, stmt.(S), types, r)
		}}}
}

// protocolTask is like task, but passes the conversation.
func protocolTask[S sql.Statement](run func(context.Context, *conversation, S) error, needs right, rules rules) row[S] {
	return protocolPlan(func(c *conversation, stmt S, _ []query.OID, _ *session.Resolver) (statement.Plan, error) {
		return statement.NewFunc(nil, func(ctx context.Context) (*session.Result, error) {
			return &session.Result{Tag: stmt.Tag()}, run(ctx, c, stmt)
		}), nil
	}, needs, rules)
}

// returning makes the row for a statement that builds its own result, which is either rows with the given fields or
// only a tag.
func returning[S sql.Statement](
	fields []query.Field, run func(context.Context, *session.Session, S) (*session.Result, error), needs right, rules rules,
) row[S] {
	return planned(func(s *session.Session, stmt S, _ []query.OID, _ *session.Resolver) (statement.Plan, error) {
		return statement.NewFunc(fields, func(ctx context.Context) (*session.Result, error) { return run(ctx, s, stmt) }), nil
	}, needs, rules)
}

// task makes the row for a statement that returns only its tag.
func task[S sql.Statement](run func(context.Context, *session.Session, S) error, needs right, rules rules) row[S] {
	return returning(nil, func(ctx context.Context, s *session.Session, stmt S) (*session.Result, error) {
		return &session.Result{Tag: stmt.Tag()}, run(ctx, s, stmt)
	}, needs, rules)
}

// command is like task, but for a function of package admin.
func command[S sql.Statement](run func(context.Context, admin.Session, S) error, needs right, rules rules) row[S] {
	return task(func(ctx context.Context, s *session.Session, stmt S) error {
		return admin.Run(ctx, s.Admin(), func(s admin.Session) error { return run(ctx, s, stmt) })
	}, needs, rules)
}

// own adds one of WALLE's own statements to the grammar. The statement begins with the given keywords, and its Parse
// method reads the rest.
func own[T any, S interface {
	*T
	sql.OwnStatement
}](keywords string, r row[S]) row[S] {
	r.syntax = new(sql.NewSyntax[T, S](keywords))
	return r
}

// when limits a row to those statements of its type that match. A later row of the table handles the remaining
// statements.
func (r row[S]) when(matches func(S) bool) row[S] {
	r.matches = func(stmt sql.Statement) bool { return matches(stmt.(S)) }
	return r
}

// explain sets the function that answers EXPLAIN for the statement.
func (r row[S]) explain(explain func(context.Context, admin.Session, S) (*query.ExplainNode, error)) row[S] {
	r.explainer = func(ctx context.Context, s admin.Session, stmt sql.Statement) (*query.ExplainNode, error) {
		return explain(ctx, s, stmt.(S))
	}
	return r
}

// statementTable has the kinds by the type of their statements. It never changes, and all sessions share it.
type statementTable map[reflect.Type][]*kind

// anyRow is a row of any type.
type anyRow interface{ untyped() *kind }

func (r row[S]) untyped() *kind { return r.kind }

func tableOf(rows ...anyRow) statementTable {
	t := make(statementTable)
	for _, r := range rows {
		k := r.untyped()
		t[k.of] = append(t[k.of], k)
	}
	return t
}

// grammar lists the statements that the function own has added to the grammar.
func (t statementTable) grammar() (list []sql.Syntax) {
	for _, kinds := range t {
		for _, k := range kinds {
			if k.syntax != nil {
				list = append(list, *k.syntax)
			}
		}
	}
	return list
}

// kindOf returns the row of a statement. TestEveryStatementHasRow makes sure that every statement has a row.
func (t statementTable) kindOf(stmt sql.Statement) *kind {
	for _, k := range t[reflect.TypeOf(stmt)] {
		if k.matches == nil || k.matches(stmt) {
			return k
		}
	}
	panic(fmt.Sprintf("no row for %T in the table of statements", stmt))
}

// drafted is the row of a command that a transaction can roll back.
func drafted[S sql.Statement](run func(context.Context, admin.Session, S) error) row[S] {
	return task(func(ctx context.Context, s *session.Session, stmt S) error {
		return s.RunDrafted(ctx, stmt, func(ctx context.Context, s admin.Session) error {
			return admin.Run(ctx, s, func(s admin.Session) error { return run(ctx, s, stmt) })
		})
	}, perObject, writes|audited|drafts)
}
