package session

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/monitor/metrics"
	"github.com/walle-log/walle/pgfront/access"
	"github.com/walle-log/walle/pgfront/claiming"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/replication"
)

// Claim is a session's exclusive hold on a stream or consumer. It extends claiming.Claim with permission checks,
// metrics, and the state that SQL statements need.
type Claim struct {
	claiming.Claim
	writer   string
	meters   *metrics.Meters
	node     *Node
	last     *atomic.Int64 // the stream's element of Claims.lastIDs
	dropping atomic.Bool   // the session itself is dropping the stream, so the claim's end is not a loss
	permit   access.Permit // the right to append; the session's goroutine owns it

	isAdmitted bool // a draft's commit has checked the quota, so skip that check; the session's goroutine owns it

	// The following fields are used only for a consumer. The session's goroutine owns them.
	reader   *consumer.Reader   // nil for a stream
	delivery *consumer.Delivery // nil if the client checks by itself that it skips no entry
}

// check returns an error if the role has lost the right to append, or if the claim's lease exceeds the role's limit.
func (c *Claim) check() error {
	if err := c.Capped(); err != nil {
		return err
	}
	return c.permit.Check()
}

// Append calls engine.Claim.Append, after checking that the role may still use the claim.
func (c *Claim) Append(ctx context.Context, req engine.AppendRequest, done func(engine.AppendResult)) error {
	err := c.check()
	if err == nil {
		err = c.appendWithinSpace(ctx, req, done)
	}
	countFailedAppend(c.meters, err)
	return err
}

// Writer returns the name that the client has given itself.
func (c *Claim) Writer() string { return c.writer }

// Reader returns the consumer's reader, or nil if the claim is on a stream.
func (c *Claim) Reader() *consumer.Reader { return c.reader }

// Delivery returns the tracker of the entries that the consumer's reader has received. It is nil if the client checks
// for gaps itself.
func (c *Claim) Delivery() *consumer.Delivery { return c.delivery }

// ListingFor returns the listing that walle.claims will show for a claim of this session. It returns nil for a
// consumer.
func (s *Session) ListingFor(desc state.Desc) *replication.Listing {
	if desc.Consumer != nil {
		return nil
	}
	return &replication.Listing{
		Claimant: replication.Claimant{
			Role: s.access.RoleName(s.access.Role()), Address: s.conn.RemoteAddr().String(), Service: s.settings.Get(settings.Service),
			SharesSession: s.settings.Get(settings.SharesSession) == "on",
		},
		MayBeFirst: s.node.cfg.Catalog.Snapshot().ClusterVersion() >= state.Version14,
	}
}

// KeepClaim adds a newly won claim to the session, and starts to watch it. reader is nil unless the claim is on a
// consumer.
func (s *Session) KeepClaim(got *engine.Claim, desc state.Desc, o claiming.Options, reader *consumer.Reader, permit access.Permit) *Claim {
	c := &Claim{reader: reader, writer: o.Writer, meters: s.node.cfg.Metrics, node: s.node, permit: permit}
	c.last = s.claims.lastIDOf(desc.ID, s.node.cfg.Catalog.Snapshot())
	o.ClosesToRelease = s.settings.Get(settings.ClosesToRelease) == "on"
	o.SharesSession = s.settings.Get(settings.SharesSession) == "on"
	s.claims.Add(c, got, desc, o)
	if reader != nil && s.settings.Get(settings.ChecksGaps) != "on" {
		c.delivery = consumer.NewDelivery(reader)
	}
	c.meters.Writers.Add(1)
	s.audit.claim(c)
	if reader != nil {
		s.reads.Consumers = &s.claims
	}
	if reader != nil && !s.claims.consumes {
		s.claims.consumes = true
		s.out.box.SetFailed(false) // the flag has been ignored until now
	}
	watcher := &claimWatcher{claim: c, permit: permit, node: s.node, out: &s.out, life: &s.life, audit: &s.audit, running: &s.watchers}
	s.node.watchers.add(watcher)
	return c
}

// NoWaitTimeout is how long CLAIM … NOWAIT waits for the answer of a majority.
const NoWaitTimeout = 2 * time.Second

// Bounded returns a context that expires after the given duration. Its error then says that no majority has answered
// the operation op.
func (n *Node) Bounded(ctx context.Context, most time.Duration, op string, desc state.Desc) (context.Context, context.CancelFunc) {
	cause := n.Describe(&engine.Error{Op: op, Stream: desc.ID, Name: desc.Name, Kind: engine.KindNoQuorum,
		Detail: fmt.Sprintf("No majority answered within %v.", most.Round(time.Millisecond)), Hint: "Look at walle.replicas, and try again."})
	return progress.WithTimeoutCause(ctx, most, cause)
}

// WaitForLease begins a wait for the lease of another session. lock_timeout ends it, and so does a shutdown.
func (s *Session) WaitForLease(ctx context.Context) (_ context.Context, end func()) {
	s.life.Turns().Pause()
	endWait := s.life.Await()
	if !LocksFirst(s.settings.Timeouts) {
		return ctx, endWait
	}
	ctx, cancel := s.node.cfg.Engine.Patience.WithLockTimeout(ctx, s.settings.Timeouts.Lock, failure.ErrLockTimeout)
	return ctx, func() { endWait(); cancel() }
}

// LocksFirst reports whether lock_timeout applies. It does not if statement_timeout is shorter. Deciding this up
// front gives the right error even when a busy node fires both timers at once.
func LocksFirst(t settings.Timeouts) bool {
	return t.Lock > 0 && (t.Statement == 0 || t.Lock <= t.Statement)
}

// RenewClaim renews a claim's lease, after checking that the session may still hold the claim.
func (s *Session) RenewClaim(ctx context.Context, c *Claim) error {
	err := c.check()
	if err == nil && c.reader != nil {
		err = c.Note(c.reader.Check())
	}
	if err != nil {
		return err
	}
	ctx, cancel := s.node.Bounded(ctx, s.settings.Timeouts.Append, "renew", *c.Desc())
	defer cancel()
	permitted := func(other *claiming.Claim) error { return s.claims.Get(other.Stream()).permit.Check() }
	if err := c.Renew(ctx, permitted); err != nil {
		return failure.Ended(ctx, c.Note(err))
	}
	if c.delivery != nil {
		if err := c.delivery.Check(); err != nil {
			return err
		}
	}
	c.NoteSuccess()
	return nil
}

// Acknowledge moves the position of a consumer that the session has claimed.
func (s *Session) Acknowledge(ctx context.Context, c *Claim, n replication.EntryID) error {
	if err := c.check(); err != nil {
		return err
	}
	if err := s.checkDelivered(ctx, c, n); err != nil {
		return err
	}
	c.reader.Timeout = s.settings.AppendTimeout()
	if err := c.reader.Ack(ctx, n); err != nil {
		return failure.Ended(ctx, c.Note(err))
	}
	c.NoteSuccess()
	return nil
}

// The client's machine must acknowledge the answer to a CLAIM, at the TCP level, within half the lease. These
// constants are the lower and upper bounds of that time. The lower bound allows for three retransmissions.
const minReceiptTimeout, maxReceiptTimeout = 2 * time.Second, 30 * time.Second

// ExpectClaimReceipt is called just before the answer to a CLAIM is written. It closes the connection if the client's
// machine never acknowledges that answer. A standby's machine may have died while it waited for the stream. Without
// this check, the node would renew the claim until the TCP keepalives fail, and the stream would have no leader for a
// minute.
//
// The lease is not released, but has to expire. Perhaps only the acknowledgement was lost, and the client relies on
// valid_ms.
func (s *Session) ExpectClaimReceipt(lease time.Duration) {
	timeout := min(max(lease/2, minReceiptTimeout), maxReceiptTimeout)
	conn, log := s.conn, s.node.cfg.Logger // the timer must not keep a closed server in memory
	conn.ExpectReceipt(timeout, func() {
		log.Info("connection lost before the answer to a claim", "client", conn.RemoteAddr(), "silent", timeout)
		conn.Close()
	})
}
