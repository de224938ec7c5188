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

// Claim is a claiming.Claim with its rights and meters, and with what SQL needs to know of it.
type Claim struct {
	claiming.Claim
	writer   string
	meters   *metrics.Meters
	node     *Node
	last     *atomic.Int64 // of Claims.lastIDs
	dropping atomic.Bool   // its own session has asked to drop the stream, so that is no loss
	permit   access.Permit // to append; the session's goroutine owns it

	isAdmitted bool // as in SharedStream; the session's goroutine owns it

	// These are for a consumer. The session's goroutine owns them.
	reader   *consumer.Reader   // nil for a stream
	delivery *consumer.Delivery // nil if the client checks by itself that it skips no entry
}

// check returns an error once the role may not append any more, or not with this lease.
func (c *Claim) check() error {
	if err := c.Capped(); err != nil {
		return err
	}
	return c.permit.Check()
}

// Append is engine.Claim's, as long as the claim is permitted.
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

// Reader returns nil unless the claim is of a consumer.
func (c *Claim) Reader() *consumer.Reader { return c.reader }

// Delivery returns nil unless the session checks that the consumer's reader skips no entry.
func (c *Claim) Delivery() *consumer.Delivery { return c.delivery }

// ListingFor returns how walle.claims is to show a claim of this session; nil for a consumer.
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

// KeepClaim makes a claim that has been won one of the session's, and watches it. reader is nil unless it is of a consumer.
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
		s.out.box.SetFailed(false) // nobody has looked at it so far
	}
	watcher := &claimWatcher{claim: c, permit: permit, node: s.node, out: &s.out, life: &s.life, audit: &s.audit, running: &s.watchers}
	s.node.watchers.add(watcher)
	return c
}

// NoWaitTimeout is how long CLAIM … NOWAIT waits for the answer of a majority.
const NoWaitTimeout = 2 * time.Second

// Bounded ends ctx after a time in which a majority should have answered op.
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

// LocksFirst reports whether lock_timeout applies. A shorter statement_timeout wins, even if a busy node lets both timers
// fire at once.
func LocksFirst(t settings.Timeouts) bool {
	return t.Lock > 0 && (t.Statement == 0 || t.Lock <= t.Statement)
}

// RenewClaim renews a lease, if its holder may go on.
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

// The limits of the time in which a client's machine must acknowledge the answer to its CLAIM. Between them it is half
// the lease. The lower one allows for three retransmissions.
const minReceiptTimeout, maxReceiptTimeout = 2 * time.Second, 30 * time.Second

// ExpectClaimReceipt closes a connection if the answer to a CLAIM, which is about to be written, never arrives. A
// standby's machine may have died while it waited in line. Its node would renew the claim until the keepalives have
// failed, and no program would lead for a minute.
//
// The lease still has to run out: perhaps only the acknowledgement was lost, and the client goes by valid_ms.
func (s *Session) ExpectClaimReceipt(lease time.Duration) {
	timeout := min(max(lease/2, minReceiptTimeout), maxReceiptTimeout)
	conn, log := s.conn, s.node.cfg.Logger // the timer must not keep a closed server in memory
	conn.ExpectReceipt(timeout, func() {
		log.Info("connection lost before the answer to a claim", "client", conn.RemoteAddr(), "silent", timeout)
		conn.Close()
	})
}
