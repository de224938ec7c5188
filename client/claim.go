package client

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// Claim is the leadership of a stream. It renews its lease, and moves to another node if its node fails. It ends
// when you resign, when another program takes the stream by force, or when the lease expires because no majority
// could be reached. A claim that has ended stays so: campaign again.
//
// A Claim outlives its connections. For example, if node A freezes with three appends unanswered, the Claim
// connects to node B and claims again with its token. It then reads which of the three were committed, and sends
// the others again. The program sees only a delay. This is called a move. The Claim's pipeline to its current node
// is called a link.
type Claim struct {
	candidate *candidate // only run changes its attempt number
	stream    stream
	identity  identity
	term      int64
	columns   atomic.Pointer[[]pgconn.FieldDescription]

	deadline atomic.Int64 // the end of the lease, by now()
	period   atomic.Int64 // how long the last renewal was valid
	grace    atomic.Int64 // see SetGrace
	tail     atomic.Int64
	expiry   *time.Timer
	renewal  sync.Mutex     // held while the lease is extended
	onSiding sync.WaitGroup // the goroutines of renewOnSiding

	// ctx ends when the claim ends for the user. life may last longer: after a resignation, the connection still
	// has to finish the appends in flight and release the stream.
	ctx      context.Context
	cancel   context.CancelCauseFunc
	life     context.Context
	abort    context.CancelCauseFunc
	finished chan struct{} // closed when run has returned

	backlog atomic.Int64  // the total cost of the appends without an outcome
	room    event         // the backlog has shrunk, or the claim has ended
	wake    chan struct{} // there is something to send

	mu       sync.Mutex // guards what follows, and the link
	unsent   []*Pending
	inDoubt  []*Pending // sent on a connection that has failed
	lastTerm int64      // the greatest term that this claim is known to have had
}

var (
	errExpired  = errors.New("its lease has expired")
	errResigned = errors.New("it was resigned")
	errReleased = errors.New("it was released")
)

func newClaim(cand *candidate, g *grant, columns []pgconn.FieldDescription) *Claim {
	cand.opts.Lease = g.lease // a move with a shorter lease would cut the current lease short
	c := &Claim{
		candidate: cand, stream: cand.stream, identity: g.identity, term: g.term, lastTerm: g.term,
		finished: make(chan struct{}), wake: make(chan struct{}, 1),
	}
	c.ctx, c.cancel = context.WithCancelCause(context.Background())
	c.life, c.abort = context.WithCancelCause(context.Background())
	c.columns.Store(&columns)
	c.tail.Store(g.tail)
	c.expiry = time.AfterFunc(g.valid, func() { c.end(errExpired) })
	c.renewed(g.renewal)
	return c
}

// Term is the fencing token: every later claim of the stream has a greater one. Pass it along with writes to other
// systems, and have them reject a term below the greatest that they have seen. The result of Term does not change when
// the claim moves to another node, although entries and observers then show a greater term. A stream that is created
// under the name of a dropped or renamed one starts again at term 1.
func (c *Claim) Term() int64 { return c.term }

// Tail is the id of the last entry that is known to be committed. At first it is where the previous leader stopped.
func (c *Claim) Tail() int64 { return c.tail.Load() }

// Valid reports whether no other program can lead at this moment. If so, a read from local state that begins afterwards
// misses no other leader's write. Valid makes no request, and stays correct if the machine was suspended.
//
// This holds for the stream, not for its name. If an administrator drops or renames the stream, ignores the warning
// and creates another of that name, the new one can have a leader until this claim hears of that, at its next renewal.
func (c *Claim) Valid() bool { return c.Remaining() > 0 }

// Remaining is how long Valid stays true if no further renewal succeeds. It is zero once the claim has ended.
func (c *Claim) Remaining() time.Duration {
	if c.ctx.Err() != nil {
		return 0
	}
	return max(c.leaseEnd()-now(), 0)
}

// SetGrace tells the claim that the program begins to stop its work when Remaining falls to grace. The claim then prefers
// waiting for a silent node to a move that would end later than that.
func (c *Claim) SetGrace(grace time.Duration) { c.grace.Store(int64(grace)) }

// Lease is the length of the lease: Options.Lease, or else the stream's.
func (c *Claim) Lease() time.Duration { return c.candidate.opts.Lease }

func (c *Claim) leaseEnd() time.Duration { return time.Duration(c.deadline.Load()) }

// Context returns a context that ends with the claim. Its context.Cause wraps ErrNotLeader, and says why. Use it for the
// work that only the leader may do.
func (c *Claim) Context() context.Context { return c.ctx }

// Resign ends the claim, waits for the appends in flight, and releases the stream, so that another program can lead
// at once. Stop the leader's work first. If Resign fails, the others wait for the lease to expire. It does nothing if
// the claim was lost.
//
// If ctx ends first, the release goes on in the background for up to five seconds, and Client.Close waits for it.
func (c *Claim) Resign(ctx context.Context) error {
	c.retire(errResigned)
	select {
	case <-c.finished:
	case <-ctx.Done():
	}
	select {
	case <-c.finished:
	default:
		go c.resignSoon()
		return fmt.Errorf("stream %q is not released yet: %w", string(c.stream), context.Cause(ctx))
	}
	if cause := context.Cause(c.life); cause != errReleased && errors.Is(context.Cause(c.ctx), errResigned) {
		return fmt.Errorf("stream %q was not released: %w", string(c.stream), cause)
	}
	return nil
}

// resignTimeout limits the duration of a resignation for which the user has passed no context.
const resignTimeout = 5 * time.Second

func (c *Claim) resignSoon() error {
	defer time.AfterFunc(resignTimeout, func() { c.end(context.DeadlineExceeded) }).Stop()
	return c.Resign(context.Background())
}

// Trim removes the entries below first, except those that a consumer with the option hold still needs. It needs the
// privilege TRUNCATE.
func (c *Claim) Trim(ctx context.Context, first int64) error {
	_, err := c.trimUnheld(ctx, first)
	return err
}

// trimUnheld is like Trim, but also returns the entry to which it has trimmed. A node refuses a trim past a
// consumer's hold, and reports where the hold begins, so trimUnheld then tries again with that entry.
func (c *Claim) trimUnheld(ctx context.Context, first int64) (int64, error) {
	ctx, cancel := either(ctx, c.ctx)
	defer cancel()
	for {
		err := c.trimExactly(ctx, first)
		held, ok := heldFrom(err)
		if !ok || held >= first {
			return first, err
		}
		first = held
	}
}

// heldFrom returns the first entry that a consumer holds, if err says that a hold has prevented a trim.
func heldFrom(err error) (int64, bool) {
	pg, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return 0, false
	}
	text, _ := fact(pg.DataTypeName, "held_from")
	entry, err := strconv.ParseInt(text, 10, 64)
	return entry, err == nil
}

func (c *Claim) trimExactly(ctx context.Context, first int64) error {
	// Reading the stream makes the node refuse the statement if the name passes to another stream meanwhile.
	sql := fmt.Sprintf("TRIM STREAM %[1]s TO (SELECT $1::bigint FROM (SELECT count(*) FROM %[1]s) AS guard, walle.streams "+
		"WHERE name = $2 AND stream_id = $3::bigint)", c.stream.sql())
	return c.candidate.client.askInTurn(ctx, c.stream, func(conn *conn) error {
		if !c.Valid() {
			return c.whyInvalid()
		}
		// Set the service only for this transaction, because other calls borrow the same session.
		if service := c.candidate.opts.Service; service != "" {
			conn.wire.SendParse(&pgproto3.Parse{Query: "SELECT set_config('walle_client.service', $1, true)"})
			conn.execute("", service)
		}
		_, err := conn.query(sql, first, c.stream, c.identity.id)
		return err
	})
}

// retire ends the claim for the user. Its link then releases the stream.
func (c *Claim) retire(cause error) {
	c.mu.Lock() // no append is queued after this
	c.cancel(c.ended(cause))
	c.mu.Unlock()
	c.room.notify()
	c.wakeSender()
}

// end ends the claim without releasing the stream.
func (c *Claim) end(cause error) {
	c.abort(cause)
	c.retire(cause)
}

func (c *Claim) ended(cause error) error {
	return fmt.Errorf("%w: the claim of stream %q has ended: %w", ErrNotLeader, string(c.stream), cause)
}

// whyInvalid is the error for a claim that is not Valid. The expiry's timer may not have fired yet.
func (c *Claim) whyInvalid() error {
	if err := context.Cause(c.ctx); err != nil {
		return err
	}
	return c.ended(errExpired)
}

func (c *Claim) wakeSender() { signal(c.wake) }

// renewed extends the lease.
func (c *Claim) renewed(r renewal) {
	c.renewal.Lock()
	defer c.renewal.Unlock()
	if deadline := r.asked + r.valid; deadline > c.leaseEnd() {
		c.deadline.Store(int64(deadline))
		c.period.Store(int64(r.valid))
		c.expiry.Reset(deadline - now())
	}
}

// logLeadership logs that this program leads, and logs again as soon as the claim ends. A lost claim is logged as
// a warning. The returned function waits for the second message. walle lead and walle postgres drop these
// messages by their first three words.
func (c *Claim) logLeadership() (wait func()) {
	log, about := c.candidate.client.log(), []any{"stream", string(c.stream), "term", c.term}
	log.Info("walle: this program leads", about...)
	logged := make(chan struct{})
	context.AfterFunc(c.ctx, func() {
		defer close(logged)
		if cause := context.Cause(c.ctx); errors.Is(cause, errResigned) {
			log.Info("walle: this program has resigned", about...)
		} else {
			log.Warn("walle: this program no longer leads", append(about, "reason", cause)...)
		}
	})
	return func() { <-logged }
}

// run serves the claim on one connection after another, until it ends.
func (c *Claim) run(conn *conn) {
	defer close(c.finished)
	defer c.expiry.Stop()
	client := c.candidate.client
	defer c.logLeadership()()
	defer context.AfterFunc(client.ctx, func() { _ = c.resignSoon() })()
	if route := c.candidate.route; route != nil {
		route.pool.held.Add(1)
		defer route.pool.held.Add(-1)
	}
	granted := true // if true, conn holds the claim; otherwise conn is the session to move to, or nil
	err := client.retry(c.life, c.stream, func() (err error) {
		if !granted {
			if conn, err = c.candidate.reconnect(c.life, conn); err != nil {
				return err
			}
			err = c.move(conn)
		}
		if err == nil {
			err = newLink(c, conn).serve()
			if isTemporary(err) && c.life.Err() == nil && c.candidate.route == nil {
				client.log().Info("walle: the claim leaves its node", "stream", string(c.stream), "reason", err)
			}
		}
		conn, granted = conn.successor, false
		return err
	})
	if conn != nil {
		conn.close()
	}
	c.end(err)
	c.onSiding.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.inDoubt {
		c.settle(p, Position{}, unknown(err))
	}
	for _, p := range c.unsent {
		c.settle(p, Position{}, c.ended(err))
	}
	c.inDoubt, c.unsent = nil, nil
}
