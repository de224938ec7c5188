package pgfront

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/admin"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/statement"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// planTrim plans TRIM STREAM s TO n and TRIM STREAM s BEFORE x, where n and x are expressions.
func planTrim(s *session.Session, stmt *sql.TrimStream, types []query.OID, r *session.Resolver) (statement.Plan, error) {
	if _, err := r.StreamFor(stmt, stmt.Stream); err != nil {
		return nil, err
	}
	if stmt.Before {
		c, err := planTrimTo(s, stmt, types, r, query.Target{Name: "appended_at", Type: datum.TimestamptzOID, Typmod: -1})
		if told, ok := errors.AsType[*pgerror.Error](err); !ok || told.Code != pgerrcode.DatatypeMismatch {
			return c, err
		}
	}
	return planTrimTo(s, stmt, types, r, query.Target{Name: "entry_id", Type: datum.Int8OID, Typmod: -1})
}

// planTrimTo plans a trim to a value that is compared with a column: entry_id or appended_at.
func planTrimTo(s *session.Session, stmt *sql.TrimStream, types []query.OID, r *session.Resolver, column query.Target) (statement.Plan, error) {
	planner, known := query.NewPlanner(s.Env(r, types)), len(r.Used())
	to, err := planner.Exprs([]*pg_query.Node{stmt.To.Node}, []query.Target{column})
	if err != nil {
		return nil, err
	}
	read := slices.Clone(r.Used()[known:])
	c := &statement.Func{}
	c.Types, err = planner.Params()
	c.Do = func(ctx context.Context, args []query.Value) (*session.Result, error) {
		v, err := to.Eval(ctx, args, nil)
		if err != nil {
			return nil, err
		}
		return trimStream(ctx, s, stmt, v[0], column.Type == datum.TimestamptzOID, read)
	}
	return c, err
}

// trimStream trims a stream to an entry id or, with isTime, to the first entry at or after a time. The parameter read
// lists the streams from which that id or time was computed.
func trimStream(
	ctx context.Context, s *session.Session, stmt *sql.TrimStream, to query.Value, isTime bool, read []session.Dependency,
) (*session.Result, error) {
	// Look the stream up in a fresh catalog, because a trim cannot be undone.
	desc, err := s.Admin().FindStream(ctx, stmt, stmt.Stream, rights.Truncate)
	if err == nil {
		desc, err = s.Cluster().Catalog.AwaitRecovered(ctx, desc)
	}
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(read, func(d session.Dependency) bool { return d.Name == desc.Name && d.ID != desc.ID }) {
		return nil, &pgerror.Error{Code: pgerrcode.SerializationFailure,
			Message: fmt.Sprintf("stream \"%s\" was replaced while the statement was reading it", desc.Name),
			Detail:  "Another stream has its name now. Nothing was trimmed.",
			Hint:    "Repeat the statement to trim that stream."}
	}
	// Refuse to trim if the clock may be ahead. Even an entry id may be derived from now(), in this statement or an
	// earlier one.
	if ahead := s.Cluster().Engine.Ahead(ctx, s.Tx().StatementTime()); ahead > 0 {
		return nil, failure.ErrClockInDoubt(ahead)
	}
	if to.IsNull() {
		return nil, &pgerror.Error{Code: pgerrcode.InvalidParameterValue, Message: "cannot trim a stream to null"}
	}
	first := to.Int()
	if isTime {
		id, err := firstSince(ctx, s, desc, first)
		if err != nil {
			return nil, failure.Ended(ctx, err)
		}
		first = int64(id)
	}
	if first < 1 {
		return nil, &pgerror.Error{Code: pgerrcode.InvalidParameterValue, Message: "a stream is trimmed to an entry_id of at least 1"}
	}
	if err := admin.CheckTrim(ctx, s.Admin(), desc, replication.EntryID(first), stmt.Force); err != nil {
		return nil, explainTrim(failure.Ended(ctx, err), desc.Name, first)
	}
	before, _ := s.Cluster().Engine.Known(desc.ID)
	req := engine.TrimRequest{Stream: desc.ID, Config: desc.Config, First: replication.EntryID(first)}
	if _, err := s.Cluster().Engine.Trim(ctx, req); err != nil {
		return nil, explainTrim(failure.Ended(ctx, err), desc.Name, first)
	}
	admin.NoticeArchivedDeleted(s.Admin(), desc, req.First)
	admin.WarnLostConsumers(ctx, s.Admin(), desc, before.First, req.First)
	if first > 1 && !s.Cluster().Engine.Ends.AwaitTrimmed(ctx, req) {
		return nil, failure.ErrTrimUnheard(desc.Name)
	}
	return &session.Result{Tag: stmt.Tag()}, nil
}

// explainTrim rewrites the error for a bound that is out of range. It returns any other error unchanged.
func explainTrim(err error, stream string, first int64) error {
	failed, ok := errors.AsType[*engine.Error](err)
	if !ok || failed.Kind != engine.KindInvalid {
		return err
	}
	return &pgerror.Error{Code: pgerrcode.InvalidParameterValue, Message: fmt.Sprintf("cannot trim stream \"%s\" to entry %d", stream, first),
		Detail: failed.Detail, Hint: cmp.Or(failed.Hint, "A stream can be trimmed at most to the entry after its last one.")}
}

// firstSince returns the first entry that was appended at or after a time, or the stream's next id if there is none.
// If it finds no older entry it returns 1, so that nothing is trimmed: a trim must not rely on the stream's bounds
// alone.
func firstSince(ctx context.Context, s *session.Session, desc state.Desc, at int64) (replication.EntryID, error) {
	b, err := s.Cluster().Engine.Latest(ctx, desc.ID, desc.Config)
	if err != nil || b.First > b.Commit {
		return 1, err
	}
	first, err := s.Cluster().Engine.FirstSince(ctx, engine.ReadRequest{Stream: desc.ID, Config: desc.Config, From: b.First, To: b.Commit}, reading.Wall(at))
	if first == b.First {
		return 1, err
	}
	return first, err
}
