package consume

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/consumer/dispatch"
	"github.com/walle-log/walle/consumer/queue"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/statement"
	"github.com/walle-log/walle/pgfront/statement/claim"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/query/rowcodec"
	"github.com/walle-log/walle/replication"
)

// batchMax limits the number of entries that one statement receives or names.
const batchMax = 10_000

// findTarget finds the consumer of RECEIVE, or of a statement about its deliveries, if the session may read it.
func findTarget(ctx context.Context, s *session.Session, name string) (dispatch.Target, error) {
	s.Claims().NoteConsumer()
	log, err := claim.FindConsumer(ctx, s, name)
	t := dispatch.Target{Log: log, Timeout: s.Settings().AppendTimeout()}
	if err == nil && log.HasWorkers() {
		permit := s.Access().PermitInTransaction(&log, rights.Select)
		t.Authority, err = permit.Authority()
	}
	return t, err
}

// receiver runs a RECEIVE.
type receiver struct {
	session  *session.Session
	consumer string
	stream   *session.StreamRelation // the stream as it was planned
	columns  receivedColumns
}

func PlanReceive(s *session.Session, stmt *sql.Receive, types []query.OID, r *session.Resolver) (statement.Plan, error) {
	t, err := findTarget(s.Life().Running(), s, stmt.Consumer)
	if err != nil {
		return nil, err
	}
	stream, ok := s.Cluster().Catalog.Snapshot().StreamByID(t.Log.Consumer.Stream)
	if !ok {
		return nil, consumer.NoStreamError(t.Log)
	}
	r.UseConsumer(stmt.Consumer, stream)
	rc := &receiver{session: s, consumer: stmt.Consumer, stream: session.NewStreamRelation(s, stream)}
	if rc.columns, err = chooseReceived(rc.stream.Desc(), stmt.Columns); err != nil {
		return nil, err
	}
	clauses := []statement.Clause{statement.NewClause("LIMIT", datum.Int8OID, stmt.Limit), statement.NewClause("WAIT", datum.IntervalOID, stmt.Wait),
		statement.NewClause("PROCESS", datum.TextOID, stmt.Process)}
	return statement.PlanClauses(s.Env(r, types), clauses, rc.columns.fields, rc.run)
}

func (rc *receiver) run(ctx context.Context, values []query.Value) (*session.Result, error) {
	s, limit := rc.session, int64(1)
	if !values[0].IsNull() {
		limit = values[0].Int()
	}
	if limit < 1 || limit > batchMax {
		return nil, pgerror.Newf(pgerrcode.InvalidParameterValue, "LIMIT of RECEIVE must be from 1 to %d", batchMax)
	}
	wait, err := statement.DurationOf("WAIT", values[1], 0)
	if err != nil {
		return nil, err
	}
	t, err := findTarget(ctx, s, rc.consumer)
	if err != nil {
		return nil, err
	}
	if t.Log.Consumer.Stream != rc.stream.Planned().ID { // the consumer was replaced since the statement was bound
		return nil, session.ErrResultChanged
	}
	if wait > 0 {
		defer s.Life().Await()()
	}
	want := dispatch.Demand{Worker: queue.Worker{Session: uint32(s.PID())}, Limit: int(limit), Until: time.Now().Add(wait),
		Consistency: s.Reads().Consistency()}
	if process := values[2]; !process.IsNull() {
		want.Worker.Session = queue.SessionNamed(process.Str())
	}
	var batch *dispatch.Batch
	ask := func() { batch, err = rc.whilePermitted(ctx, t, want) }
	if wait > 0 {
		s.Life().Turns().Pause()
		s.Meter().WaitFor(ask)
	} else {
		ask()
	}
	if errors.Is(err, dispatch.ErrClogged) {
		return nil, errClogged(rc.consumer)
	}
	if err != nil {
		return nil, failure.Ended(ctx, err)
	}
	if rc.hasLostColumn() || s.ToldVersions().Outdated(rc.stream.Desc()) {
		batch.GiveBack()
		_ = batch.Close() // nothing was read
		return nil, reading.ErrColumnsChanged(rc.stream.Planned().Name)
	}
	if warning := explainEmpty(rc.consumer, batch); warning != nil {
		s.Out().Notice("WARNING", warning)
	}
	batch.Memory = s.Lender()
	entries := &fittingEntries{Batch: batch, receiver: rc, mayBeEmpty: wait > 0}
	rows := &receivedRows{Rows: rc.stream.Rows(entries, relation.ScanSpec{Columns: rc.columns.used}),
		sources: rc.columns.sources, batch: batch, consumer: t.Log.ID}
	if !t.Log.HasWorkers() {
		for c := range s.Claims().All() {
			if c.Desc().ID == t.Log.ID {
				rows.delivery = c.Delivery()
			}
		}
	}
	return &session.Result{Rows: rows, Tag: "RECEIVE", Counted: true}, nil
}

// hasLostColumn reports whether a column of the result was dropped while RECEIVE waited. The column would be null in
// new entries, and the worker would process those entries with that wrong value.
func (rc *receiver) hasLostColumn() bool {
	now, ok := rc.session.Cluster().Catalog.Snapshot().StreamByID(rc.stream.Planned().ID)
	if !ok || now.Schema == rc.stream.Planned().Schema {
		return false
	}
	dropped := session.StreamDesc(now).Dropped
	return slices.ContainsFunc(rc.columns.sources, func(i int) bool { return i >= 0 && slices.Contains(dropped, rc.stream.Desc().Number(i)) })
}

// whilePermitted waits for a batch, as long as the role may read the consumer.
func (rc *receiver) whilePermitted(ctx context.Context, t dispatch.Target, want dispatch.Demand) (*dispatch.Batch, error) {
	permit := rc.session.Access().Permit(&t.Log, rights.Select)
	defer permit.Close()
	for {
		held, err := permit.Hold(ctx)
		if err != nil {
			return nil, err
		}
		batch, err := rc.receive(held, t, want)
		if err == nil || held.Err() == nil || ctx.Err() != nil {
			return batch, err
		}
	}
}

func (rc *receiver) receive(ctx context.Context, t dispatch.Target, want dispatch.Demand) (*dispatch.Batch, error) {
	s := rc.session
	if t.Log.HasWorkers() {
		want.Worker = rc.worker(s.Cluster().Catalog.Snapshot(), want.Worker.Session)
		var end func()
		t.Pause, end = s.BeginCall(t.Log.ID)
		defer end()
		return s.Cluster().Dispatch.Receive(ctx, t, want)
	}
	c, err := s.Claims().Find(ctx, t.Log)
	if err != nil {
		return nil, err
	}
	return s.Cluster().Dispatch.Read(ctx, c.Reader(), want, func() error { return s.RenewClaim(ctx, c) })
}

// worker describes the session as the receiver of one batch.
func (rc *receiver) worker(snapshot *state.Snapshot, session uint32) queue.Worker {
	s := rc.session
	self, _ := snapshot.Node(s.Cluster().Node)
	w := queue.Worker{Token: rand.Uint64(), Name: s.Life().Seen().Application, Node: self.ID, Session: session}
	if role, ok := snapshot.Rights().ByOID(s.Access().Role()); ok && w.Name == "" {
		w.Name = role.Name
	}
	return w
}

func errClogged(name string) error {
	return pgerror.Newf(pgerrcode.ProgramLimitExceeded, "consumer \"%s\" has too many parked entries", name).
		WithDetail("It delivers no new entries until some of them are done.").
		WithHint("See walle.deliveries, and use RETRY CONSUMER %[1]s PARKED or SKIP CONSUMER %[1]s PARKED.", quote.Name(name))
}

// explainEmpty returns what a worker should know about an empty batch, or nil.
func explainEmpty(name string, batch *dispatch.Batch) *pgerror.Error {
	switch {
	case batch.Jammed():
		return pgerror.Newf(pgerrcode.ProgramLimitExceeded, "consumer \"%s\" has too many delayed entries", name).
			WithDetail("It delivers no new entries until some of them are done.").
			WithHint("Use RETRY CONSUMER %s DELAYED ALL. For long waits, append entries with a due time.", quote.Name(name))
	case batch.ParkedAreTrimmed():
		return warningTrimmed(name)
	}
	return nil
}

func warningTrimmed(name string) *pgerror.Error {
	return pgerror.Newf(pgerrcode.Warning, "parked entries of consumer \"%s\" have been trimmed", name).
		WithDetail("They cannot be retried, and still block their keys.").
		WithHint("To give them up, use SKIP CONSUMER %s TRIMMED.", quote.Name(name))
}

// fittingEntries ends a batch early, before the first entry that has a column added after the statement was planned.
// It applies only if the statement asks for all columns. The worker would otherwise process that entry without the
// new value. The worker's next RECEIVE includes the column.
type fittingEntries struct {
	*dispatch.Batch
	receiver *receiver
	// mayBeEmpty means that the worker has waited or received an entry, so it will not mistake the end of the batch
	// for an empty queue.
	mayBeEmpty bool
	err        error
}

func (e *fittingEntries) Next(ctx context.Context) bool {
	if !e.Batch.Next(ctx) {
		return false
	}
	planned := e.receiver.stream.Planned()
	if e.receiver.columns.all && rowcodec.HasMoreFields(planned.Schema, e.Entry().Data) {
		// This node may not have heard of the column yet, or a recovery may have lost the column.
		fresh, err := e.receiver.session.Cluster().Catalog.Refresh(ctx)
		if err != nil {
			e.Unread()
			e.err = err
			return false
		}
		if now, _ := fresh.StreamByID(planned.ID); now.Schema != nil && len(now.Schema.Columns) > len(planned.Schema.Columns) {
			e.Unread()
			if !e.mayBeEmpty {
				e.err = reading.ErrColumnsChanged(planned.Name)
			}
			return false
		}
	}
	e.mayBeEmpty = true
	return true
}

func (e *fittingEntries) Err() error { return cmp.Or(e.err, e.Batch.Err()) }

// receivedRows are the rows of a batch, with the columns that the statement has chosen.
type receivedRows struct {
	relation.Rows
	batch    *dispatch.Batch
	consumer replication.StreamID
	delivery *consumer.Delivery // tracks a consumer with one reader; may be nil
	sources  []int              // as in receivedColumns
	row      []query.Value
}

func (r *receivedRows) Row() []query.Value {
	if r.delivery != nil { // the statement need not select entry_id
		r.delivery.Got(r.batch.Receipt().Entry)
	}
	r.row = r.row[:0]
	for _, source := range r.sources {
		r.row = append(r.row, r.value(source))
	}
	return r.row
}

func (r *receivedRows) value(source int) query.Value {
	switch {
	case source >= 0:
		return r.Rows.Row()[source]
	case source == receiptSource:
		return datum.String(r.batch.Receipt().Text(r.consumer))
	case source == aloneSource:
		return datum.Bool(r.batch.Alone())
	case r.batch.Attempt() > 0:
		return session.Number(r.batch.Attempt())
	}
	return datum.Null
}

// Close returns the batch to the queue if the statement's columns were too old for one of the batch's entries. That
// does not count as a delivery attempt.
func (r *receivedRows) Close() error {
	if pgerror.HasCode(r.Err(), pgerrcode.SerializationFailure) {
		r.batch.GiveBack()
	}
	return r.Rows.Close()
}
