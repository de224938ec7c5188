package claim

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/monitor/metrics"
	"github.com/walle-log/walle/pgfront/access"
	"github.com/walle-log/walle/pgfront/admin"
	"github.com/walle-log/walle/pgfront/claiming"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/statement"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// claimFields describe the row of CLAIM and RENEW.
var claimFields = []query.Field{
	statement.Field("stream", datum.TextOID), statement.Field("term", datum.Int8OID), statement.Field("writer", datum.TextOID),
	statement.Field("tail_entry_id", datum.Int8OID), statement.Field("lease_ms", datum.Int8OID), statement.Field("valid_ms", datum.Int8OID),
}

// claimRow returns the result row of CLAIM and RENEW. tail_entry_id is the last committed entry, and excludes appends
// whose outcome is unknown. valid_ms counts from the statement's arrival, so the client can safely count it from the
// earlier time at which it sent the statement. valid_ms is 0 for a claim that ends with its session, because a pool
// may end the session at any time.
func claimRow(c *session.Claim, statementAt time.Time, bound time.Duration) []query.Value {
	var valid time.Duration
	if left := c.Assured(bound); left > 0 && c.IsCounted() {
		valid = min(left+time.Since(statementAt), c.Lease()/4*3)
	}
	return []query.Value{
		datum.String(c.Desc().Name), datum.Int(int64(c.Term())), datum.String(c.Writer()),
		session.Number(c.Commit()), statement.Milliseconds(c.Lease()), statement.Milliseconds(valid),
	}
}

const (
	// unanimousWait is how long CLAIM and RENEW wait for the slowest member, if their lease needs all members.
	unanimousWait = 500 * time.Millisecond
	// noteWait is how long CLAIM and RENEW then wait for the catalog.
	noteWait = 2 * time.Second
)

// claimResult answers CLAIM and RENEW.
func claimResult(ctx context.Context, s *session.Session, stmt sql.Statement, c *session.Claim, desc state.Desc) *session.Result {
	row := claimRow(c, s.Tx().StatementAt(), leaseBound(ctx, s, c, desc))
	if c.Reader() != nil {
		row = readerRow(s, c.Reader(), row)
	}
	return session.RowResult(stmt.Tag(), row)
}

// leaseBound returns the longest lease that a recovery of the stream is sure to wait out.
//
// A longer lease counts in full only if every member has granted it. Otherwise the lease has to be recorded in the
// catalog, which slows down all later recoveries. A claim with a token records its lease at once, because otherwise its
// successor would have to record the lease while a node is down. A claim of an independent stream waits for the catalog
// only if a member has not granted the lease and the catalog is reachable.
func leaseBound(ctx context.Context, s *session.Session, c *session.Claim, desc state.Desc) time.Duration {
	if c.Lease() <= desc.LeaseBound() {
		return desc.LeaseBound()
	}
	absent := func(n replication.NodeID) bool { return !s.Cluster().Alive(n) }
	note := func(ctx context.Context) time.Duration {
		ctx, cancel := context.WithTimeout(ctx, noteWait)
		defer cancel()
		return s.Cluster().Catalog.Statements.NoteLease(ctx, desc, c.Lease())
	}
	known := s.Cluster().Catalog.Snapshot()
	independent, hasToken := known.IsIndependent(desc), !c.Attempt().IsZero()
	unanimous := false
	if (independent || !hasToken) && !slices.ContainsFunc(desc.Config.Nodes(), absent) {
		ctx, cancel := context.WithTimeout(ctx, unanimousWait+s.Cluster().Engine.Patience.Pace().Trips(1))
		defer cancel()
		unanimous = c.AwaitUnanimous(ctx, time.Since(s.Tx().StatementAt()))
	}
	switch {
	case independent && !known.System().Majority(s.Cluster().Alive):
	case !unanimous:
		return note(ctx)
	case hasToken:
		go note(context.Background()) // the goroutine ends after noteWait, or when the catalog closes
	}
	return desc.LeaseBound()
}

var claimModes = map[sql.ClaimMode]engine.Mode{
	sql.ClaimWait: engine.Wait, sql.ClaimNoWait: engine.NoWait, sql.ClaimForce: engine.Force,
}

// claimStream runs CLAIM.
func claimStream(ctx context.Context, s *session.Session, stmt *sql.ClaimStream) (_ *session.Result, err error) {
	if err := s.CloseGroup(ctx, stmt); err != nil {
		return nil, err
	}
	desc, err := Find(ctx, s, stmt, stmt.Stream)
	if err != nil {
		return nil, err
	}
	if _, err := readClaimOptions(stmt, desc, s.Access().Role()); err != nil {
		return nil, err
	}
	if stmt.Mode == sql.ClaimNoWait {
		var cancel context.CancelFunc
		ctx, cancel = s.Node().Bounded(ctx, s.Cluster().Engine.Patience.For(session.NoWaitTimeout), "claim", desc)
		defer cancel()
	}
	slow := slowClaim{session: s, desc: desc}
	ctx = slow.observe(ctx)
	ctx, endWait := s.WaitForLease(ctx)
	defer endWait()
	noticeLeaseWait(s, desc, claimModes[stmt.Mode])
	decided := s.Node().Metrics().ClaimBegun(claimModes[stmt.Mode])
	defer func() { decided(outcomeOfClaim(err)) }()
	for {
		r, err := claimNamed(ctx, s, stmt, desc)
		if !errors.As(err, new(*access.LeaseCapped)) { // if max_lease was lowered meanwhile, read the options again
			return r, slow.correct(err)
		}
	}
}

// claimNamed claims the stream that has the name of desc.
func claimNamed(ctx context.Context, s *session.Session, stmt *sql.ClaimStream, desc state.Desc) (*session.Result, error) {
	var o claiming.Options
	mode := claimModes[stmt.Mode]
	got, desc, err := s.Cluster().Catalog.Statements.Claim(ctx, desc.Ref(), mode, func(ctx context.Context, desc state.Desc, elected func()) (*engine.Claim, error) {
		var err error
		if o, err = readClaimOptions(stmt, desc, s.Access().Role()); err != nil {
			return nil, err
		}
		return claimOnce(ctx, s, desc, mode, o, elected)
	})
	switch {
	// The stream was dropped or renamed in the meantime.
	case engine.KindOf(err) == engine.KindNoStream && !sql.OfConsumer(stmt):
		return nil, session.ErrNoRelation(stmt, stmt.Stream)
	case err != nil:
		return nil, failure.Ended(ctx, err)
	}
	reader, err := resume(ctx, s, got, desc)
	if err != nil {
		return nil, err
	}
	permit := s.Access().PermitToClaim(&desc, o.Lease)
	// While the claim waited, the privilege may have been taken back, or the stream given to a service.
	if err := cmp.Or(permit.Check(), admin.CheckClaimant(ctx, s.Admin(), desc)); err != nil {
		got.Abandon(ctx)
		return nil, err
	}
	c := s.KeepClaim(got, desc, o, reader, permit)
	answer := claimResult(ctx, s, stmt, c, desc)
	if !o.Quiet { // the node renews the lease
		answer.Urgent = true
		s.ExpectClaimReceipt(o.Lease)
	}
	if reader == nil {
		s.Tx().Reads().Pins().Advance(desc.ID, c.Commit())
	} else if known, ok := s.Cluster().Engine.Known(reader.Stream().ID); ok {
		s.Tx().Reads().Pins().Advance(reader.Stream().ID, known.Commit)
	}
	return answer, nil
}

// claimOnce claims the stream that currently has the name.
func claimOnce(ctx context.Context, s *session.Session, desc state.Desc, mode engine.Mode, o claiming.Options, elected func()) (*engine.Claim, error) {
	if err := s.Access().MayClaim(&desc); err != nil {
		return nil, err
	}
	if err := admin.CheckClaimant(ctx, s.Admin(), desc); err != nil {
		return nil, err
	}
	if s.Node().IsDrained() {
		return nil, failure.ErrDrained(s.Cluster().Node)
	}
	switch err := s.Claims().MakeWay(ctx, desc, mode, o.Attempt); {
	case errors.Is(err, claiming.ErrInUse):
		return nil, errClaimInUse(desc)
	case err != nil:
		return nil, failure.Ended(ctx, err)
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	wait := newClaimWait(s, desc, o.Lease, mode == engine.Force, stop)
	got, inLine, err := s.Claims().Ask(ctx, desc, claiming.Request{
		Options: o, Mode: mode, Begun: wait.begun, Elected: func() { wait.elected(); elected() }, Listing: s.ListingFor(desc),
	})
	if inLine {
		s.Meter().AddIdle(wait.untilElected())
	}
	reason := wait.end()
	if engine.KindOf(err) == engine.KindNoStream {
		return nil, err // the name is looked up again
	}
	if engine.KindOf(err) == engine.KindHeld {
		return nil, wait.explainHeld(ctx, err)
	}
	if capped, ok := errors.AsType[*access.LeaseCapped](context.Cause(ctx)); ok && err != nil {
		return nil, capped
	}
	return got, withDetail(failure.Ended(ctx, err), reason)
}

// withDetail sets the DETAIL of an error that has none.
func withDetail(err error, sentence string) error {
	told, ok := err.(*pgerror.Error)
	if !ok || told.Detail != "" || sentence == "" {
		return err
	}
	more := *told
	more.Detail = sentence
	return &more
}

func renewStream(ctx context.Context, s *session.Session, stmt *sql.RenewStream) (*session.Result, error) {
	desc, err := Find(ctx, s, stmt, stmt.Stream)
	if err != nil {
		return nil, err
	}
	c, err := s.Claims().Find(ctx, desc)
	if err != nil {
		return nil, err
	}
	if err := s.RenewClaim(ctx, c); err != nil {
		return nil, err
	}
	c.Count()
	s.Node().Metrics().Renewed(time.Since(s.Tx().StatementAt()))
	return claimResult(ctx, s, stmt, c, desc), nil
}

func Release(ctx context.Context, s *session.Session, stmt *sql.ReleaseStream) error {
	if err := s.CloseGroup(ctx, stmt); err != nil {
		return err
	}
	desc, err := Find(ctx, s, stmt, stmt.Stream)
	if err != nil {
		return err
	}
	return failure.Ended(ctx, s.Claims().Release(ctx, desc))
}

func outcomeOfClaim(err error) metrics.ClaimOutcome {
	switch {
	case err == nil:
		return metrics.ClaimWon
	case engine.KindOf(err) == engine.KindHeld, pgerror.HasCode(err, pgerrcode.LockNotAvailable):
		return metrics.ClaimHeld
	case engine.KindOf(err) == engine.KindCancelled, pgerror.HasCode(err, failure.ErrCancelled.Code, failure.ErrShutdown.Code):
		return metrics.ClaimCancelled
	}
	return metrics.ClaimFailed
}

// errClaimInUse explains claiming.ErrInUse.
func errClaimInUse(desc state.Desc) error {
	noun := cluster.Noun(desc)
	return pgerror.Newf(pgerrcode.ObjectInUse, "this session already holds %s \"%s\"", noun, desc.Name).
		WithDetail("If a pool shares the session, the claim may be another program's.").
		WithHint("Claim on a connection of your own. If the claim is yours, go on using it, or use RELEASE %s %s before you claim again.",
			strings.ToUpper(noun), quote.Name(desc.Name))
}
