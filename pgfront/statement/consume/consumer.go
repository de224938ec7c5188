package consume

import (
	"context"
	"errors"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/pgfront/admin"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/statement"
	"github.com/walle-log/walle/pgfront/statement/claim"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// This file has the statements about consumers that contain expressions. The other statements about consumers are in
// package admin.

// PlanAck plans ACK CONSUMER. Package pgfront gives the statement the rule notInBlock, so any rows that the transaction
// has buffered are appended before the plan runs.
func PlanAck(s *session.Session, stmt *sql.AckConsumer, types []query.OID, r *session.Resolver) (statement.Plan, error) {
	return planWithEntry(s, stmt, &stmt.To, types, r, 0, func(ctx context.Context, n replication.EntryID) error {
		d, err := claim.Find(ctx, s, stmt, sql.Name{Name: stmt.Consumer})
		if err != nil {
			return err
		}
		c, err := s.Claims().Find(ctx, d)
		if err != nil {
			return err
		}
		return s.Acknowledge(ctx, c, n)
	})
}

func PlanCreateConsumer(s *session.Session, stmt *sql.CreateConsumer, types []query.OID, r *session.Resolver) (statement.Plan, error) {
	return planStart(s, stmt, stmt.From, types, r, func(ctx context.Context, from replication.EntryID) error {
		err := admin.Run(ctx, s.Admin(), func(s admin.Session) error { return admin.CreateConsumer(ctx, s, stmt, from) })
		if errors.Is(err, admin.ErrAwaited) {
			return failure.ErrAwaited(stmt.Consumer)
		}
		return err
	})
}

func IsRestart(stmt *sql.AlterConsumer) bool {
	_, is := stmt.Action.(sql.RestartConsumer)
	return is
}

// PlanRestart plans ALTER CONSUMER … RESTART. If the session has claimed the consumer, it keeps the claim.
func PlanRestart(s *session.Session, stmt *sql.AlterConsumer, types []query.OID, r *session.Resolver) (statement.Plan, error) {
	start := stmt.Action.(sql.RestartConsumer).From
	return planStart(s, stmt, start, types, r, func(ctx context.Context, from replication.EntryID) error {
		d, err := admin.RestartConsumer(ctx, s.Admin(), stmt, from)
		if c := s.Claims().Get(d.ID); err == nil && c != nil && c.Err() == nil {
			_ = c.Reader().Reload(ctx) // the restart has succeeded; if reloading fails, the next ACK is fenced
		}
		return err
	})
}

// withEntry runs a statement with the value of its expression.
type withEntry func(context.Context, replication.EntryID) error

// planStart plans a statement with FROM n or FROM END.
func planStart(s *session.Session, stmt sql.Statement, from sql.Start, types []query.OID, r *session.Resolver, run withEntry) (statement.Plan, error) {
	if from.Entry != nil {
		return planWithEntry(s, stmt, from.Entry, types, r, 1, run)
	}
	at := consumer.First
	if from.End {
		at = consumer.End
	}
	return statement.NewFunc(nil, func(ctx context.Context) (*session.Result, error) {
		return &session.Result{Tag: stmt.Tag()}, run(ctx, at)
	}), nil
}

// planWithEntry plans a statement with an expression for an entry_id. The parameter least is the lowest value allowed.
func planWithEntry(
	s *session.Session, stmt sql.Statement, entry *sql.Value, types []query.OID, r *session.Resolver, least int64, run withEntry,
) (statement.Plan, error) {
	clauses := []statement.Clause{statement.NewClause("entry_id", datum.Int8OID, entry)}
	return statement.PlanClauses(s.Env(r, types), clauses, nil, func(ctx context.Context, v []query.Value) (*session.Result, error) {
		if v[0].IsNull() || v[0].Int() < least {
			return nil, pgerror.Newf(pgerrcode.InvalidParameterValue, "%s needs an entry_id of at least %d", stmt.Tag(), least)
		}
		return &session.Result{Tag: stmt.Tag()}, run(ctx, replication.EntryID(v[0].Int()))
	})
}
