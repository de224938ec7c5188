package pgfront

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/monitor/metrics"
	"github.com/walle-log/walle/pgfront/access"
	"github.com/walle-log/walle/pgfront/hazard"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/query"
	"github.com/walle-log/walle/pgfront/query/datum"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/replication"
)

// claim is a stream or a consumer that the session has claimed.
type claim struct {
	*engine.Claim
	known     atomic.Pointer[state.Desc] // see desc
	reader    *consumer.Reader           // nil unless it is a consumer; the session's goroutine owns it
	writer    string
	meters    *metrics.Meters
	given     atomic.Bool                        // Release has been called
	replaced  atomic.Bool                        // its session has claimed the stream again
	restarted atomic.Bool                        // its reader was told that the consumer was restarted, or its stream recovered
	told      atomic.Bool                        // the client knows that the claim is lost
	last      atomic.Int64                       // the last entry that was appended with it, 0 if none was
	capped    atomic.Pointer[access.LeaseCapped] // set once the lease exceeds max_lease; that is final
	server    *Server
	permit    access.Permit // to append; the session's goroutine owns it
	named     uint64        // the period of the lease in which the stream had its name, see stillNamed; the session's goroutine owns it

	warned          hazard.Once   // the session's goroutine owns it
	removed         bool          // from the session's claims; the session's goroutine owns it
	counted         bool          // its program counts the lease: it has a token, or renews by itself
	releasedAtClose bool          // even if it is counted
	sharing         *sharedLeases // nil unless many writers share its session
	mustReclaim     atomic.Bool   // an error has told the client to claim again, and nothing has succeeded since

	// These are for a consumer. The session's goroutine owns them.
	delivery    *consumer.Delivery // nil if the client checks by itself that it skips no entry
	rightStream bool               // the session has read the consumer's stream
}

// check returns an error once the role may not append any more, or not with this lease.
func (c *claim) check() error {
	if capped := c.capped.Load(); capped != nil {
		return capped
	}
	return c.permit.Check()
}

// Append is engine.Claim's, as long as the claim is permitted.
func (c *claim) Append(ctx context.Context, req engine.AppendRequest, done func(engine.AppendResult)) error {
	err := c.check()
	if err == nil {
		err = c.appendWithinSpace(ctx, req, done)
	}
	countFailedAppend(c.meters, err)
	return err
}

// Release is engine.Claim's.
func (c *claim) Release(ctx context.Context) error {
	c.given.Store(true)
	return c.Claim.Release(ctx)
}

// desc is the stream, as the session last found it. Any goroutine may call it.
func (c *claim) desc() *state.Desc { return c.known.Load() }

func (c *claim) rename(now state.Desc) { c.known.Store(&now) }

// note keeps what an append, or a renewal, said of the claim, and returns it with
// the stream's name. Any goroutine may call it.
func (c *claim) note(err error) error {
	if err == nil {
		return nil
	}
	switch engine.KindOf(err) {
	case engine.KindFenced:
		if c.Err() == nil { // the error is the reader's
			c.restarted.Store(true)
		}
		c.told.Store(true)
		c.mustReclaim.Store(true)
	case engine.KindUnknown:
		c.mustReclaim.Store(true)
	}
	return c.desc().Ref().Named(err)
}

// claimFields describe the row of CLAIM and RENEW.
var claimFields = []query.Field{
	field("stream", datum.TextOID), field("term", datum.Int8OID), field("writer", datum.TextOID),
	field("tail_entry_id", datum.Int8OID), field("lease_ms", datum.Int8OID), field("valid_ms", datum.Int8OID),
}

// row is what CLAIM and RENEW return. Its tail_entry_id is the last committed entry, without those in
// doubt. Its valid_ms counts from the arrival of the statement, which is after the client sent it.
func (c *claim) row(statementAt time.Time, bound time.Duration) []query.Value {
	valid := c.Assured(bound)
	if valid > 0 {
		valid = min(valid+time.Since(statementAt), c.Lease()/4*3)
	}
	return []query.Value{
		datum.String(c.desc().Name), datum.Int(int64(c.Term())), datum.String(c.writer),
		number(c.Commit()), milliseconds(c.Lease()), milliseconds(valid),
	}
}

const (
	// unanimousWait is how long CLAIM and RENEW wait for the slowest member, if their lease needs all members.
	unanimousWait = 500 * time.Millisecond
	// noteWait is how long they then wait for the catalog.
	noteWait = 2 * time.Second
)

// claimResult answers CLAIM and RENEW.
func (s *session) claimResult(ctx context.Context, stmt sql.Statement, c *claim, desc state.Desc) *result {
	row := c.row(s.tx.statementAt, s.leaseBound(ctx, c, desc))
	if c.reader != nil {
		row = s.readerRow(c.reader, row)
	}
	return rowResult(stmt.Tag(), row)
}

// leaseBound returns how long claims would wait after a recovery. A lease that is longer than that counts in full only if
// every member has granted it. If one does not, the catalog has to note the lease, which makes all later recoveries slower.
// A claim with a token has it noted at once, or its successor would have to do that while a node is down.
// The claim of an independent stream waits for the catalog only if a member has not granted the lease, and the catalog is
// within reach.
func (s *session) leaseBound(ctx context.Context, c *claim, desc state.Desc) time.Duration {
	if c.Lease() <= desc.LeaseBound() {
		return desc.LeaseBound()
	}
	absent := func(n replication.NodeID) bool { return !s.server.cfg.Alive(n) }
	note := func(ctx context.Context) time.Duration {
		ctx, cancel := context.WithTimeout(ctx, noteWait)
		defer cancel()
		return s.server.cfg.Catalog.Statements.NoteLease(ctx, desc, c.Lease())
	}
	known := s.server.cfg.Catalog.Snapshot()
	independent, hasToken := known.IsIndependent(desc), !c.Attempt().IsZero()
	unanimous := false
	if (independent || !hasToken) && !slices.ContainsFunc(desc.Config.Nodes(), absent) {
		ctx, cancel := context.WithTimeout(ctx, unanimousWait+s.server.cfg.Engine.Patience.Pace().Trips(1))
		defer cancel()
		unanimous = c.AwaitUnanimous(ctx, time.Since(s.tx.statementAt))
	}
	switch {
	case independent && !known.System().Majority(s.server.cfg.Alive):
	case !unanimous:
		return note(ctx)
	case hasToken:
		go note(context.Background()) // it ends after noteWait, or when the catalog closes
	}
	return desc.LeaseBound()
}

var claimModes = map[sql.ClaimMode]engine.Mode{
	sql.ClaimWait: engine.Wait, sql.ClaimNoWait: engine.NoWait, sql.ClaimForce: engine.Force,
}

// noWaitTimeout is how long CLAIM … NOWAIT waits for the answer of a majority.
const noWaitTimeout = 2 * time.Second

// bounded ends ctx after a time in which a majority should have answered op.
func (s *Server) bounded(ctx context.Context, most time.Duration, op string, desc state.Desc) (context.Context, context.CancelFunc) {
	cause := s.describe(&engine.Error{Op: op, Stream: desc.ID, Name: desc.Name, Kind: engine.KindNoQuorum,
		Detail: fmt.Sprintf("No majority answered within %v.", most.Round(time.Millisecond)), Hint: "Look at walle.replicas, and try again."})
	return progress.WithTimeoutCause(ctx, most, cause)
}

// claimStream runs CLAIM. If the session has claimed the stream before, the
// new claim has a new term.
func claimStream(ctx context.Context, s *session, stmt *sql.ClaimStream) (_ *result, err error) {
	if err := s.closeGroup(ctx, stmt); err != nil {
		return nil, err
	}
	desc, err := s.claimed(ctx, stmt, stmt.Stream)
	if err != nil {
		return nil, err
	}
	o, err := readClaimOptions(stmt, desc, s.access.Role())
	if err == nil && !o.attempt.IsZero() {
		err = ended(ctx, s.server.cfg.Catalog.Versions.CheckAttempts(ctx))
	}
	if err != nil {
		return nil, err
	}
	if stmt.Mode == sql.ClaimNoWait {
		var cancel context.CancelFunc
		ctx, cancel = s.server.bounded(ctx, s.server.cfg.Engine.Patience.For(noWaitTimeout), "claim", desc)
		defer cancel()
	}
	slow := slowClaim{session: s, desc: desc}
	ctx = slow.observe(ctx)
	if t := s.settings.Timeouts; locksFirst(t) {
		var cancel context.CancelFunc
		ctx, cancel = s.server.cfg.Engine.Patience.WithLockTimeout(ctx, t.Lock, errLockTimeout)
		defer cancel()
	}
	s.noticeLeaseWait(desc, claimModes[stmt.Mode])
	defer s.life.await()()
	decided := s.server.cfg.Metrics.ClaimBegun(claimModes[stmt.Mode])
	defer func() { decided(outcomeOfClaim(err)) }()
	s.life.turns.Pause()
	for {
		r, err := claimNamed(ctx, s, stmt, desc)
		if !errors.As(err, new(*access.LeaseCapped)) { // else max_lease was lowered meanwhile: the options are read again
			return r, slow.correct(err)
		}
	}
}

// locksFirst reports whether lock_timeout applies. A shorter statement_timeout wins, even if a busy node lets both timers
// fire at once.
func locksFirst(t settings.Timeouts) bool {
	return t.Lock > 0 && (t.Statement == 0 || t.Lock <= t.Statement)
}

// claimNamed claims the stream that has the name of desc.
func claimNamed(ctx context.Context, s *session, stmt *sql.ClaimStream, desc state.Desc) (*result, error) {
	var o claimOptions
	mode := claimModes[stmt.Mode]
	got, desc, err := s.server.cfg.Catalog.Statements.Claim(ctx, desc.Ref(), mode, func(ctx context.Context, desc state.Desc, elected func()) (*engine.Claim, error) {
		var err error
		if o, err = readClaimOptions(stmt, desc, s.access.Role()); err != nil {
			return nil, err
		}
		return s.claimOnce(ctx, desc, mode, o, elected)
	})
	switch {
	case engine.KindOf(err) == engine.KindNoStream && !sql.OfConsumer(stmt): // it was dropped, or renamed, meanwhile
		return nil, errNoRelation(stmt, stmt.Stream)
	case err != nil:
		return nil, ended(ctx, err)
	}
	reader, err := s.resume(ctx, got, desc)
	if err != nil {
		return nil, err
	}
	permit := s.access.PermitToClaim(&desc, o.lease)
	if err := permit.Check(); err != nil { // it was taken back while the claim waited
		got.Abandon(ctx)
		return nil, err
	}
	c := &claim{Claim: got, reader: reader, writer: o.writer, meters: s.server.cfg.Metrics, server: s.server, permit: permit}
	c.counted = o.quiet || !o.attempt.IsZero()
	c.releasedAtClose = s.released.promises(settings.ClosesToRelease, &s.settings, stmt)
	if s.settings.Custom(settings.SharesSession) == "on" {
		s.claims.shared.add(c)
	}
	if reader != nil && !s.released.promises(settings.ChecksGaps, &s.settings, stmt) {
		c.delivery = consumer.NewDelivery(reader)
	}
	c.meters.Writers.Add(1)
	c.rename(desc)
	s.claims.byStream[desc.ID] = c
	s.claims.count.Store(int32(len(s.claims.byStream)))
	if reader != nil {
		s.reads.Consumers = &s.claims
	}
	if reader != nil && !s.claims.consumes {
		s.claims.consumes = true
		s.out.box.SetFailed(false) // nobody has looked at it so far
	}
	watcher := &claimWatcher{claim: c, permit: permit, server: s.server, out: &s.out, life: &s.life, audit: &s.audit}
	s.server.watchers.add(watcher, &s.watchers)
	answer := s.claimResult(ctx, stmt, c, desc)
	if !o.quiet { // the node renews the lease
		answer.urgent = true
		s.server.expectClaimReceipt(s.conn, o.lease)
	}
	if reader == nil {
		s.tx.reads.Pins().Advance(desc.ID, c.Commit())
	} else if known, ok := s.server.cfg.Engine.Known(reader.Stream().ID); ok {
		s.tx.reads.Pins().Advance(reader.Stream().ID, known.Commit)
	}
	return answer, nil
}

// claimOnce claims the stream that a name means now.
func (s *session) claimOnce(ctx context.Context, desc state.Desc, mode engine.Mode, o claimOptions, elected func()) (*engine.Claim, error) {
	if err := s.access.MayClaim(&desc); err != nil {
		return nil, err
	}
	if s.server.isDrained() {
		return nil, errDrained(s.server.cfg.Node)
	}
	if err := s.claims.makeWay(ctx, desc, o.attempt); err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	wait := newClaimWait(s, desc, o.lease, mode == engine.Force, stop)
	place := s.claims.waited.take(desc.ID)
	got, err := s.server.cfg.Engine.Claim(ctx, engine.ClaimRequest{
		Stream: desc.ID, Config: desc.Config, Mode: mode, Place: place, FinishTakeover: true,
		Sleeps: s.server.cfg.Catalog.Snapshot().ClusterVersion() >= state.Version9,
		Lease:  o.lease, Writer: o.writer, Attempt: o.attempt, Quiet: o.quiet, Begun: wait.begun,
		Elected: func() { wait.elected(); elected() },
	})
	if mode == engine.Wait && place.InLine() {
		s.meter.idle += wait.untilElected()
	}
	reason := wait.end()
	if err != nil {
		s.claims.waited.keep(desc.ID, place)
	}
	if engine.KindOf(err) == engine.KindNoStream {
		return nil, err // the name is looked up again
	}
	if engine.KindOf(err) == engine.KindHeld {
		return nil, wait.explainHeld(ctx, err)
	}
	if capped, ok := errors.AsType[*access.LeaseCapped](context.Cause(ctx)); ok && err != nil {
		return nil, capped
	}
	return got, withDetail(ended(ctx, err), reason)
}

// withDetail adds a sentence to an error that has none.
func withDetail(err error, sentence string) error {
	told, ok := err.(*pgerror.Error)
	if !ok || told.Detail != "" || sentence == "" {
		return err
	}
	more := *told
	more.Detail = sentence
	return &more
}

func renewStream(ctx context.Context, s *session, stmt *sql.RenewStream) (*result, error) {
	desc, err := s.claimed(ctx, stmt, stmt.Stream)
	if err != nil {
		return nil, err
	}
	c, err := s.claims.find(ctx, desc)
	if err != nil {
		return nil, err
	}
	if !c.counted && c.reader == nil {
		if err := c.warned.Check(s.hazards, hazard.UnguardedLease, errUnguardedLease); err != nil {
			return nil, err
		}
	}
	if err := renewClaim(ctx, s, c); err != nil {
		return nil, err
	}
	c.meters.Renewed(time.Since(s.tx.statementAt))
	return s.claimResult(ctx, stmt, c, desc), nil
}

// renewClaim renews a lease, if its holder may go on.
func renewClaim(ctx context.Context, s *session, c *claim) error {
	err := c.check()
	if err == nil && c.reader != nil {
		err = c.note(c.reader.Check())
	}
	if err != nil {
		return err
	}
	ctx, cancel := s.server.bounded(ctx, s.settings.Timeouts.Append, "renew", *c.desc())
	defer cancel()
	if err := c.renew(ctx, (*claim).check); err != nil {
		return ended(ctx, c.note(err))
	}
	if c.delivery != nil {
		if err := c.delivery.Check(); err != nil {
			return err
		}
	}
	c.mustReclaim.Store(false)
	return nil
}

func releaseStream(ctx context.Context, s *session, stmt *sql.ReleaseStream) error {
	if err := s.closeGroup(ctx, stmt); err != nil {
		return err
	}
	desc, err := s.claimed(ctx, stmt, stmt.Stream)
	if err != nil {
		return err
	}
	c, err := s.claims.find(ctx, desc)
	if err != nil {
		return err
	}
	s.claims.remove(desc.ID)
	if err := c.Release(ctx); err != nil {
		c.Drop()
		return ended(ctx, err)
	}
	return nil
}
