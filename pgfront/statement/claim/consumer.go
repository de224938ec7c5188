package claim

import (
	"cmp"
	"context"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/statement"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// A session claims a consumer in the same way as a stream, except that the claim also gets a consumer.Reader. This
// file has the differences.

// refuseShared returns an error if a statement about claims names a shared stream.
func refuseShared(desc *state.Desc) error {
	if !desc.Shared {
		return nil
	}
	return pgerror.Newf(pgerrcode.WrongObjectType, "stream \"%s\" is shared, and cannot be claimed", desc.Name).
		WithDetail("It was created with writers = 'any'.").
		WithHint("Append to it without a claim. To elect a leader, use a stream without that option.")
}

// readerFields describe the row of CLAIM CONSUMER and RENEW CONSUMER.
var readerFields = slices.Concat(claimFields,
	[]query.Field{statement.Field("next_entry_id", datum.Int8OID), statement.Field("stream_id", datum.Int8OID)})

// fieldsOfClaim describes the row of a CLAIM or a RENEW.
func fieldsOfClaim(stmt sql.Statement) []query.Field {
	if sql.OfConsumer(stmt) {
		return readerFields
	}
	return claimFields
}

// readerRow adapts the result row of a claim for a consumer. The name and the tail become those of the stream that
// the consumer reads.
func readerRow(s *session.Session, r *consumer.Reader, row []query.Value) []query.Value {
	const name, tail = 0, 3
	stream := r.Stream()
	if now, ok := s.Cluster().Catalog.Snapshot().StreamByID(stream.ID); ok {
		stream = now
	}
	known, _ := s.Cluster().Engine.Known(stream.ID)
	row[name], row[tail] = datum.String(stream.Name), session.Number(max(known.Commit, r.Position()))
	return append(row, session.Number(r.Position()+1), datum.Int(int64(stream.ID)))
}

// Find finds the stream or the consumer that CLAIM, RENEW, RELEASE or ACK names, if the session may claim it.
func Find(ctx context.Context, s *session.Session, stmt sql.Statement, n sql.Name) (state.Desc, error) {
	if !sql.OfConsumer(stmt) {
		d, err := s.Stream(ctx, stmt, n, rights.Insert)
		return d, cmp.Or(err, refuseShared(&d))
	}
	d, err := FindConsumer(ctx, s, n.Name)
	return d, cmp.Or(err, refuseWorkers(&d))
}

// FindConsumer finds a consumer, if the session may read it.
func FindConsumer(ctx context.Context, s *session.Session, name string) (state.Desc, error) {
	bounded, cancel := context.WithTimeout(ctx, s.Cluster().Engine.Patience.For(session.LookupTimeout))
	defer cancel()
	d, ok, err := s.Cluster().Catalog.FindConsumer(bounded, name)
	if ok && !s.Access().Sees(&d) { // as in streamNamed
		d, ok, err = s.Cluster().Catalog.FreshConsumer(bounded, name)
	}
	switch {
	case err != nil:
		return d, failure.ErrUnsure(name, failure.Ended(bounded, err))
	case !s.Access().MayFind(&d, ok):
		return state.Desc{}, failure.ErrNoConsumer(name)
	}
	return d, s.Access().MayClaim(&d)
}

// resume creates the reader for a newly claimed consumer. If that fails, it abandons the claim.
func resume(ctx context.Context, s *session.Session, got *engine.Claim, d state.Desc) (*consumer.Reader, error) {
	if d.Consumer == nil {
		return nil, nil
	}
	if d.Consumer.Stream == 0 {
		got.Abandon(ctx)
		return nil, pgerror.Newf(pgerrcode.ObjectNotInPrerequisiteState, "consumer \"%s\" has no stream yet", d.Name).
			WithDetail("It is a replication slot, which gets its stream at the first START_REPLICATION.")
	}
	r, err := s.Cluster().Consumers().Resume(ctx, got, d)
	return r, failure.Ended(ctx, err)
}

// refuseWorkers returns an error if a consumer has workers (readers = 'any'), because such a consumer cannot be
// claimed.
func refuseWorkers(log *state.Desc) error {
	if !log.HasWorkers() {
		return nil
	}
	return pgerror.Newf(pgerrcode.WrongObjectType, "consumer \"%s\" is shared by its readers, and has no claim", log.Name).
		WithDetail("It was created with readers = 'any'.").
		WithHint("Use RECEIVE, and ACK CONSUMER … RECEIPTS.")
}
