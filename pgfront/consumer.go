package pgfront

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/admin"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// A session claims a consumer as it claims a stream (claim.go), and the claim has a reader then. This file has what
// differs, and the statements about consumers that have expressions. The others are in package admin.

// readerFields describe the row of CLAIM CONSUMER and RENEW CONSUMER.
var readerFields = slices.Concat(claimFields,
	[]query.Field{field("next_entry_id", datum.Int8OID), field("stream_id", datum.Int8OID)})

// fieldsOfClaim describes the row of a CLAIM or a RENEW.
func fieldsOfClaim(stmt sql.Statement) []query.Field {
	if sql.OfConsumer(stmt) {
		return readerFields
	}
	return claimFields
}

// readerRow turns the row of a claim into that of its reader: the name and the tail are those of the stream to read.
func (s *session) readerRow(r *consumer.Reader, row []query.Value) []query.Value {
	const name, tail = 0, 3
	stream := r.Stream()
	if now, ok := s.server.cfg.Catalog.Snapshot().StreamByID(stream.ID); ok {
		stream = now
	}
	known, _ := s.server.cfg.Engine.Known(stream.ID)
	row[name], row[tail] = datum.String(stream.Name), number(max(known.Commit, r.Position()))
	return append(row, number(r.Position()+1), datum.Int(int64(stream.ID)))
}

// claimed finds the stream or the consumer that CLAIM, RENEW, RELEASE or ACK names, if the session may claim it.
func (s *session) claimed(ctx context.Context, stmt sql.Statement, n sql.Name) (state.Desc, error) {
	if !sql.OfConsumer(stmt) {
		d, err := s.stream(ctx, stmt, n, rights.Insert)
		return d, cmp.Or(err, refuseShared(&d))
	}
	d, err := findConsumer(ctx, s, n.Name)
	return d, cmp.Or(err, refuseWorkers(&d))
}

// findConsumer finds a consumer, if the session may read it.
func findConsumer(ctx context.Context, s *session, name string) (state.Desc, error) {
	bounded, cancel := context.WithTimeout(ctx, s.server.cfg.Engine.Patience.For(lookupTimeout))
	defer cancel()
	d, ok, err := s.server.cfg.Catalog.FindConsumer(bounded, name)
	if ok && !s.access.Sees(&d) { // as in streamNamed
		d, ok, err = s.server.cfg.Catalog.FreshConsumer(bounded, name)
	}
	switch {
	case err != nil:
		return d, errUnsure(name, ended(bounded, err))
	case !s.access.MayFind(&d, ok):
		return state.Desc{}, errNoConsumer(name)
	}
	return d, s.access.MayClaim(&d)
}

// resume gives a claim of a consumer its reader. If that fails, it ends the claim.
func (s *session) resume(ctx context.Context, got *engine.Claim, d state.Desc) (*consumer.Reader, error) {
	if d.Consumer == nil {
		return nil, nil
	}
	if d.Consumer.Stream == 0 {
		got.Abandon(ctx)
		return nil, pgerror.Newf(pgerrcode.ObjectNotInPrerequisiteState, "consumer \"%s\" has no stream yet", d.Name).
			WithDetail("It is a replication slot, which gets its stream at the first START_REPLICATION.")
	}
	r, err := s.server.cluster.Consumers().Resume(ctx, got, d)
	return r, ended(ctx, err)
}

// planAck plans ACK CONSUMER. Its row in the table of statements has appended what the transaction had buffered.
func planAck(s *session, stmt *sql.AckConsumer, types []query.OID, r *resolver) (statementPlan, error) {
	return s.planWithEntry(stmt, &stmt.To, types, r, 0, func(ctx context.Context, n replication.EntryID) error {
		d, err := s.claimed(ctx, stmt, sql.Name{Name: stmt.Consumer})
		if err != nil {
			return err
		}
		c, err := s.claims.Find(ctx, d)
		if err != nil {
			return err
		}
		return acknowledge(ctx, s, c, n)
	})
}

// acknowledge moves the position of a consumer that the session has claimed.
func acknowledge(ctx context.Context, s *session, c *claim, n replication.EntryID) error {
	if err := c.check(); err != nil {
		return err
	}
	if err := s.checkDelivered(ctx, c, n); err != nil {
		return err
	}
	c.reader.Timeout = s.settings.AppendTimeout()
	if err := c.reader.Ack(ctx, n); err != nil {
		return ended(ctx, c.Note(err))
	}
	c.NoteSuccess()
	return nil
}

func planCreateConsumer(s *session, stmt *sql.CreateConsumer, types []query.OID, r *resolver) (statementPlan, error) {
	return s.planStart(stmt, stmt.From, types, r, func(ctx context.Context, from replication.EntryID) error {
		err := admin.CreateConsumer(ctx, adminSession{s}, stmt, from)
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
	return s.planStart(stmt, start, types, r, func(ctx context.Context, from replication.EntryID) error {
		d, err := admin.RestartConsumer(ctx, adminSession{s}, stmt, from)
		if c := s.claims.Get(d.ID); err == nil && c != nil && c.Err() == nil {
			_ = c.reader.Reload(ctx) // the restart is made: after a failure, the next ACK is fenced
		}
		return err
	})
}

// withEntry runs a statement with the value of its expression.
type withEntry func(context.Context, replication.EntryID) error

// planStart plans a statement with FROM n or FROM END.
func (s *session) planStart(stmt sql.Statement, from sql.Start, types []query.OID, r *resolver, run withEntry) (statementPlan, error) {
	if from.Entry != nil {
		return s.planWithEntry(stmt, from.Entry, types, r, 1, run)
	}
	at := consumer.First
	if from.End {
		at = consumer.End
	}
	return newFuncPlan(nil, func(ctx context.Context) (*result, error) { return &result{tag: stmt.Tag()}, run(ctx, at) }), nil
}

// planWithEntry plans a statement with an expression for an entry_id, which must not be below least.
func (s *session) planWithEntry(
	stmt sql.Statement, entry *sql.Value, types []query.OID, r *resolver, least int64, run withEntry,
) (statementPlan, error) {
	clauses := []clause{{"entry_id", datum.Int8OID, entry}}
	return planClauses(s.env(r, types), clauses, nil, func(ctx context.Context, v []query.Value) (*result, error) {
		if v[0].IsNull() || v[0].Int() < least {
			return nil, pgerror.Newf(pgerrcode.InvalidParameterValue, "%s needs an entry_id of at least %d", stmt.Tag(), least)
		}
		return &result{tag: stmt.Tag()}, run(ctx, replication.EntryID(v[0].Int()))
	})
}
