package pgfront

import (
	"context"
	"errors"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/pgfront/admin"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// These statements about consumers have expressions. Those without any are in package admin.

// planAck plans ACK CONSUMER. Its row in the table of statements has appended what the transaction had buffered.
func planAck(s *session, stmt *sql.AckConsumer, types []query.OID, r *resolver) (statementPlan, error) {
	return planWithEntry(s, stmt, &stmt.To, types, r, 0, func(ctx context.Context, n replication.EntryID) error {
		d, err := claimed(ctx, s, stmt, sql.Name{Name: stmt.Consumer})
		if err != nil {
			return err
		}
		c, err := s.Claims().Find(ctx, d)
		if err != nil {
			return err
		}
		return s.acknowledge(ctx, c, n)
	})
}

func planCreateConsumer(s *session, stmt *sql.CreateConsumer, types []query.OID, r *resolver) (statementPlan, error) {
	return planStart(s, stmt, stmt.From, types, r, func(ctx context.Context, from replication.EntryID) error {
		err := admin.CreateConsumer(ctx, s.Admin(), stmt, from)
		if errors.Is(err, admin.ErrAwaited) {
			return errAwaited(stmt.Consumer)
		}
		return err
	})
}

func isRestart(stmt *sql.AlterConsumer) bool {
	_, is := stmt.Action.(sql.RestartConsumer)
	return is
}

// planRestart plans ALTER CONSUMER … RESTART. If the session is the consumer's reader, it stays that.
func planRestart(s *session, stmt *sql.AlterConsumer, types []query.OID, r *resolver) (statementPlan, error) {
	start := stmt.Action.(sql.RestartConsumer).From
	return planStart(s, stmt, start, types, r, func(ctx context.Context, from replication.EntryID) error {
		d, err := admin.RestartConsumer(ctx, s.Admin(), stmt, from)
		if c := s.Claims().Get(d.ID); err == nil && c != nil && c.Err() == nil {
			_ = c.Reader().Reload(ctx) // the restart is made: after a failure, the next ACK is fenced
		}
		return err
	})
}

// withEntry runs a statement with the value of its expression.
type withEntry func(context.Context, replication.EntryID) error

// planStart plans a statement with FROM n or FROM END.
func planStart(s *session, stmt sql.Statement, from sql.Start, types []query.OID, r *resolver, run withEntry) (statementPlan, error) {
	if from.Entry != nil {
		return planWithEntry(s, stmt, from.Entry, types, r, 1, run)
	}
	at := consumer.First
	if from.End {
		at = consumer.End
	}
	return newFuncPlan(nil, func(ctx context.Context) (*result, error) { return &result{tag: stmt.Tag()}, run(ctx, at) }), nil
}

// planWithEntry plans a statement with an expression for an entry_id, which must not be below least.
func planWithEntry(
	s *session, stmt sql.Statement, entry *sql.Value, types []query.OID, r *resolver, least int64, run withEntry,
) (statementPlan, error) {
	clauses := []clause{newClause("entry_id", datum.Int8OID, entry)}
	return planClauses(s.env(r, types), clauses, nil, func(ctx context.Context, v []query.Value) (*result, error) {
		if v[0].IsNull() || v[0].Int() < least {
			return nil, pgerror.Newf(pgerrcode.InvalidParameterValue, "%s needs an entry_id of at least %d", stmt.Tag(), least)
		}
		return &result{tag: stmt.Tag()}, run(ctx, replication.EntryID(v[0].Int()))
	})
}
