package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/engine/status"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// Claim makes the caller the writer of a stream. It returns once the claim is ready for
// appends, or with KindHeld, KindFenced, KindStale, KindForeignToken, KindNoQuorum or KindCancelled.
func (e *Engine) Claim(ctx context.Context, req ClaimRequest) (*Claim, error) {
	links, began := e.cfg.Links(), e.cfg.Clock.Now()
	ctx, givenUp := e.takeovers.watch(ctx, req)
	w, err := e.claimHosted(ctx, req)
	if err != nil {
		if ctx.Err() != nil {
			givenUp()
		}
		return nil, err
	}
	reportWon(ctx)
	e.compareClock(ctx)
	ready := w.Status()
	next := ready.Next
	c := &Claim{
		engine: e, stream: req.Stream, lease: req.Lease, writer: w, tail: next - 1, next: next, at: ready.TailAt,
		acked: e.acknowledgedBy(req.Stream), attempt: req.Attempt, since: e.cfg.Clock.Wall(), reads: make(chan struct{}, 1),
	}
	c.informedAt.Store(int64(began))
	if req.Shared {
		c.informedIn.Store(neverInformed)
	}
	raise(c.acked, c.tail)
	e.markFresh(req.Stream, 0, links, e.cfg.Clock.Now().Add(freshFor), true)
	e.mu.Lock()
	if old := e.claims[req.Stream]; old != nil {
		e.superseded[req.Stream] = slices.DeleteFunc(append(e.superseded[req.Stream], old), (*Claim).over)
	}
	e.claims[req.Stream] = c
	e.mu.Unlock()
	e.moveSuperseded(req.Stream)
	e.MoveClaim(req.Stream) // a change of members just now would not have found c in claims
	return c, nil
}

// hostTimeout is how long a claim waits for members that do not know the stream yet. The
// members of a new stream learn of it within some milliseconds of each other.
const hostTimeout = 2 * time.Second

// claimHosted claims a stream. It tries again while members may still learn of the stream.
func (e *Engine) claimHosted(ctx context.Context, req ClaimRequest) (*node.Writer, error) {
	timeout := time.NewTimer(e.Patience.ForWrite(hostTimeout))
	defer timeout.Stop()
	tick := backoff.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for {
		w, err := e.node.Claim(ctx, node.ClaimRequest{
			Stream: req.Stream, Mode: nodeModes[req.Mode],
			Newest: func() replication.Configuration { return e.newest(req.Stream, req.Config) },
			Lease:  req.Lease, Holder: req.holder(), Quiet: req.Quiet, Shared: req.Shared,
			Place: req.Place, Begun: req.Begun, Elected: req.Elected, Listing: req.Listing,
		})
		if err == nil {
			return w, nil
		}
		if ctx.Err() != nil {
			return nil, e.ended(ctx, "claim", req.Stream)
		}
		failed := e.failure("claim", req.Stream, err)
		if failed.Kind != KindNoStream {
			return nil, failed
		}
		select {
		case <-tick.C:
		case <-timeout.C:
			return nil, failed
		case <-ctx.Done():
		}
	}
}

var nodeModes = [...]replication.ClaimMode{Wait: replication.ClaimWait, NoWait: replication.ClaimNoWait, Force: replication.ClaimForce}

// Claim is the exclusive right to append to a stream. Engine.Claim returns one. The holder appends with Append, and
// ends the claim with Release. If another program takes the stream, Lost is closed. A Claim wraps a node.Writer, and
// adds predicted ids, back-pressure and the engine's errors.
//
// Any goroutine may call its methods. But if the caller relies on Next, only one goroutine at a time may call Append.
//
// Append does not wait for earlier appends, yet the id of each append is known when it starts: the stream has one
// writer, so the next id follows from what was sent. Each append carries its predicted id, and is refused if it would
// get another one. For example, if the appends for ids 7, 8 and 9 are in flight and 7 is refused, then 8 and 9 are
// refused too. Once all three are answered, Next goes back to 7. So no entry is ever stored under an id other than
// the one that its client was told.
type Claim struct {
	engine  *Engine
	stream  replication.StreamID
	lease   time.Duration
	writer  *node.Writer
	tail    replication.EntryID
	acked   *atomic.Uint64 // the last entry acknowledged to any claim of this node on the stream
	attempt replication.Attempt
	since   int64 // the wall clock when it became ready
	// deleted is true once the stream has been dropped.
	deleted atomic.Bool

	reads      chan struct{} // see Reads
	informedIn atomic.Uint64 // the last lease period in which reads could rely on the lease: see ownLease.informed
	// informedAt is when the claim began, or when the last question that a majority answered began. It holds a
	// replication.Time.
	informedAt atomic.Int64

	mu       sync.Mutex // guards what follows
	next     replication.EntryID
	at       int64 // AppendedAt of the entry before next
	inFlight int
	refused  replication.EntryID // the lowest id refused since inFlight was 0; 0 if there is none
	why      replication.Cause   // the cause of that refusal
	answered chan struct{}       // closed when refused goes back to 0; nil while refused is 0
	took     *latencies          // nil before the first append is applied
}

// Term is the last term that the claim has won. The writer needs a new one when the members
// change, or when a claim that failed half-way has left a higher promise on a replica.
func (c *Claim) Term() replication.Term { return c.writer.Status().Term }

// Known reports whether all nodes that have searched for the stream's holders since the last call of
// ClaimRequest.Elected have been told of this claim. Only the searches of status.Inspector.Holders that include
// elected claims count.
func (c *Claim) Known() bool { return c.writer.Known() }

// Stream is the stream that is claimed.
func (c *Claim) Stream() replication.StreamID { return c.stream }

// Attempt returns the Attempt of the ClaimRequest.
func (c *Claim) Attempt() replication.Attempt { return c.attempt }

// Tail is the last entry of the stream when the claim became ready.
func (c *Claim) Tail() replication.EntryID { return c.tail }

// Next is the id of the next append, if all appends in flight succeed.
func (c *Claim) Next() replication.EntryID {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.next
}

// Stamp returns the term and the time that an append would get now. A caller that tells
// its client these values before the append passes them to Append.
func (c *Claim) Stamp() Stamp {
	c.mu.Lock()
	defer c.mu.Unlock()
	return Stamp{c.writer.Status().NextTerm, time.UnixMicro(c.now()).UTC()}
}

// now returns the AppendedAt for a new entry. The value never decreases along the stream, even if the clock is set
// back. Only Stamp and tryStart call it, with mu held.
func (c *Claim) now() int64 { return max(c.at, c.engine.cfg.Clock.Wall()) }

// First returns the stream's first entry, as Engine.Known does. It includes trims that only the claim has heard of,
// which a replica on a full disk cannot follow. config is the configuration in which the stream was claimed.
func (c *Claim) First(config replication.Configuration) replication.EntryID {
	c.engine.remember(c.stream, config, Bounds{First: c.writer.Status().First})
	known, _ := c.engine.Known(c.stream)
	return known.First
}

// Commit is the highest entry known to be committed.
func (c *Claim) Commit() replication.EntryID { return c.writer.Status().Commit }

// Lease is the duration of the lease that the claim renews.
func (c *Claim) Lease() time.Duration { return c.lease }

// Valid is how much longer the holder may rely on being the only writer; 0 if it may not.
func (c *Claim) Valid() time.Duration {
	return max(0, c.writer.Status().ValidUntil.Sub(c.engine.cfg.Clock.Now()))
}

// Period returns the number of the current period in which the lease has been valid without interruption, counted
// from 0. valid is false while the lease has lapsed.
func (c *Claim) Period() (period uint64, valid bool) {
	s := c.writer.Status()
	return s.Period, c.engine.cfg.Clock.Now() < s.ValidUntil
}

// Lost is closed when the claim ends: it was fenced or released, or the node closes. Err
// gives the reason.
func (c *Claim) Lost() <-chan struct{} { return c.writer.Lost() }

// AfterLost runs f in a goroutine of its own once Lost is closed.
func (c *Claim) AfterLost(f func()) { c.writer.AfterLost(f) }

// Err returns why the claim has ended, or nil while it is held. The kind is KindFenced, with Term and Holder, if
// another claim has taken the stream. It is KindNotClaimed after Release, Drop or node.ErrShed, KindNoStream if the
// stream was dropped, and KindShuttingDown if the node is closing.
func (c *Claim) Err() error {
	if c.deleted.Load() {
		return &Error{Op: "append", Stream: c.stream, Kind: KindNoStream, Detail: "It has been dropped."}
	}
	err := c.writer.Err()
	if err == nil {
		return nil
	}
	out := c.engine.failure("append", c.stream, err)
	if out.Kind == KindShuttingDown && c.engine.closing.Err() == nil {
		out.Kind = KindNotClaimed // the holder called Release or Drop, or the node ended the claim to free memory
	}
	if errors.Is(err, node.ErrShed) {
		out.Detail = "The claim has ended, because the stream had no majority, and the node's memory for such appends was used up."
	}
	return out
}

// Append starts to append one group, after all groups in flight. It blocks while the node's window is full, and after
// a refusal until every append that followed the refused one has been answered. If Append returns an error, nothing
// was started and done is not called. Otherwise done is called once, in the order of the appends, and must not block.
func (c *Claim) Append(ctx context.Context, req AppendRequest, done func(AppendResult)) error {
	if err := c.engine.CheckGroup(c.stream, req.Payloads); err != nil {
		return err
	}
	for began := c.engine.uptime(); ; {
		answered, err := c.tryStart(req, began, done)
		switch {
		case answered != nil:
			err = c.wait(ctx, func(ctx context.Context) error { return await(ctx, answered) })
		case errors.Is(err, node.ErrFull):
			err = c.awaitRoom(ctx, c.timeoutOf(req))
		default:
			return err
		}
		if err != nil {
			return err
		}
	}
}

// CheckGroup returns an error if a group for a stream is empty or over a limit.
func (e *Engine) CheckGroup(id replication.StreamID, payloads [][]byte) error {
	switch n, bytes := len(payloads), SizeOf(payloads); {
	case n == 0:
		return &Error{Op: "append", Stream: id, Kind: KindInvalid, Detail: "A group has at least one entry."}
	case n > e.cfg.GroupEntries:
		return &Error{Op: "append", Stream: id, Kind: KindTooLarge,
			Detail: fmt.Sprintf("The group has %d entries; at most %d are allowed.", n, e.cfg.GroupEntries)}
	case bytes > e.cfg.GroupBytes:
		return &Error{Op: "append", Stream: id, Kind: KindTooLarge,
			Detail: fmt.Sprintf("The group has %d bytes; at most %d are allowed.", bytes, e.cfg.GroupBytes)}
	}
	return nil
}

// SizeOf returns how many bytes of data a group has.
func SizeOf(payloads [][]byte) (bytes int) {
	for _, p := range payloads {
		bytes += len(p)
	}
	return bytes
}

// tryStart passes req to the writer. It holds mu meanwhile, so that appends reach the
// writer in the order of their ids. It returns node.ErrFull if there is no room. After a
// refusal it returns a channel that is closed once appends are accepted again.
func (c *Claim) tryStart(
	req AppendRequest, began time.Duration, done func(AppendResult),
) (answered <-chan struct{}, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.Err(); err != nil {
		return nil, err
	}
	first := c.next
	switch {
	case c.refused != 0 && req.First == 0:
		return c.answered, nil
	case c.refused != 0: // it would not get its predicted id
		return nil, c.result(replication.Reply{Outcome: replication.NotApplied, Why: c.why}).Err
	case req.First != 0 && req.First < first:
		return nil, &Error{Op: "append", Stream: c.stream, Kind: KindEntryExists, Entry: req.First, Tail: first - 1}
	case req.First > first:
		return nil, &Error{Op: "append", Stream: c.stream, Kind: KindHole, Entry: req.First, Tail: first - 1}
	}
	at := c.now()
	if !req.Stamp.At.IsZero() {
		at = req.Stamp.At.UnixMicro()
	}
	opts := node.AppendOptions{
		First: first, Term: req.Stamp.Term, At: at, Timeout: c.timeoutOf(req),
		Pause: req.Pause, UseReserve: req.UseReserve, Taken: req.Taken,
	}
	if req.Trace != nil {
		opts.Trace = req.Trace.inner
	}
	bytes := SizeOf(req.Payloads)
	err = c.writer.Append(req.Payloads, opts, func(r replication.Reply) {
		if r.Outcome == replication.Applied {
			raise(c.acked, r.Last)
		}
		now := c.engine.uptime()
		result := c.result(c.account(first, r, now, now-began))
		result.Bytes, result.Took = bytes, now-began
		done(result)
	})
	if errors.Is(err, node.ErrFull) {
		return nil, err
	}
	if err != nil {
		if lost := c.Err(); lost != nil {
			return nil, lost
		}
		return nil, c.engine.failure("append", c.stream, err)
	}
	c.next += replication.EntryID(len(req.Payloads))
	c.at = at
	c.inFlight++
	return nil, nil
}

// account records the reply to the group that was meant to begin at the entry id first. If the group was refused only
// because an earlier group was, account returns the reply with the cause of that earlier refusal.
func (c *Claim) account(first replication.EntryID, r replication.Reply, now, took time.Duration) replication.Reply {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.inFlight--
	if r.Outcome == replication.Applied {
		if c.took == nil {
			c.took = new(latencies)
		}
		c.took.add(now, took)
	}
	if r.Outcome == replication.NotApplied && c.refused == 0 {
		c.refused, c.why, c.answered = first, r.Why, make(chan struct{})
	}
	if r.Why == replication.CauseMoved {
		r.Why = c.why // refused only because an earlier group was
	}
	if c.inFlight == 0 && c.refused != 0 {
		c.next, c.refused = c.refused, 0
		close(c.answered)
		c.answered = nil
	}
	return r
}

func (c *Claim) result(r replication.Reply) AppendResult {
	kind, ok := kindOfReply(r)
	if ok {
		return AppendResult{First: r.First, Last: r.Last, AppendedAt: time.UnixMicro(r.At).UTC(), Term: r.Term}
	}
	if c.deleted.Load() {
		return AppendResult{Err: c.Err()} // the entries are gone with the stream, if they were written at all
	}
	err := &Error{Op: "append", Stream: c.stream, Kind: kind, Err: fmt.Errorf("%v: %v", r.Outcome, r.Why)}
	var why *Error
	if r.Why == replication.CauseFenced || r.Why == replication.CauseClosed {
		why, _ = c.Err().(*Error)
	}
	if why != nil {
		err.Term, err.Holder, err.Node, err.Attempt = why.Term, why.Holder, why.Node, why.Attempt
		if kind == KindNotClaimed {
			err.Kind, err.Detail = why.Kind, why.Detail
		}
	}
	return AppendResult{Err: err}
}

// AwaitCommit returns once entry id, which must be below Next, is committed. Use it for an entry whose append ended
// with KindUnknown. The writer still has that entry in its log and keeps sending it, but the entry is lost if the
// writer stops before a majority has it. If ctx or the claim ends first, the outcome is still unknown.
func (c *Claim) AwaitCommit(ctx context.Context, id replication.EntryID) error {
	for {
		changed := c.writer.Changed()
		if c.Commit() >= id {
			raise(c.acked, id) // the caller may tell its client, and a later read must find the entry
			return nil
		}
		select {
		case <-changed:
			continue
		case <-c.writer.Lost():
		case <-ctx.Done():
		}
		return &Error{Op: "append", Stream: c.stream, Kind: KindUnknown, Entry: id,
			Detail: fmt.Sprintf("Entry %d was sent before, and no majority has acknowledged it.", id)}
	}
}

// Renew asks for a renewal of the lease, and returns once a majority has granted it.
func (c *Claim) Renew(ctx context.Context) error {
	// The writer relies on three quarters of the lease, counted from its request.
	want := c.engine.cfg.Clock.Now().Add(c.lease / 4 * 3)
	c.writer.Renew()
	again := backoff.NewTicker(max(replication.RenewAgain(c.lease), c.engine.Patience.Pace().Trips(1)/2))
	defer again.Stop()
	for {
		changed := c.writer.Changed()
		if err := c.Err(); err != nil {
			return err
		}
		if c.writer.Status().ValidUntil >= want {
			return nil
		}
		select {
		case <-changed:
		case <-again.C:
			c.writer.Renew()
		case <-c.writer.Lost():
		case <-ctx.Done():
			return c.engine.ended(ctx, "renew", c.stream)
		}
	}
}

// StartRenewal is like Renew, but does not wait.
func (c *Claim) StartRenewal() { c.writer.Renew() }

// Quieten ends the automatic renewal of the lease, as ClaimRequest.Quiet does. Unlike Drop, it still lets the holder
// release the lease.
func (c *Claim) Quieten() { c.writer.Quieten() }

// Release waits for the appends in flight and gives the lease back, so that the next claim
// does not have to wait.
func (c *Claim) Release(ctx context.Context) error {
	defer c.forget()
	if err := c.Err(); err != nil {
		return err
	}
	if err := c.writer.Release(ctx); err != nil {
		return c.engine.failure("release", c.stream, err)
	}
	return nil
}

// Abandon ends a claim that the client was never told about. An attempt does not release its lease, because a release
// would also end the lease of an earlier attempt, on which the program may still rely.
func (c *Claim) Abandon(ctx context.Context) {
	if !c.attempt.IsZero() {
		c.Drop()
		return
	}
	defer c.forget()
	c.writer.StartRelease()
	_ = await(ctx, c.Lost()) // the release goes on even if ctx has ended, which is often why it was begun
}

// Drop ends the claim without telling the members: the lease expires by itself.
func (c *Claim) Drop() {
	c.writer.Drop()
	c.forget()
}

// over reports whether c has ended.
func (c *Claim) over() bool {
	select {
	case <-c.writer.Lost():
		return true
	default:
		return false
	}
}

// forget removes c from the engine's claims.
func (c *Claim) forget() {
	e := c.engine
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.claims[c.stream] == c {
		delete(e.claims, c.stream)
	}
	e.superseded[c.stream] = slices.DeleteFunc(e.superseded[c.stream], func(old *Claim) bool { return old == c })
	if len(e.superseded[c.stream]) == 0 {
		delete(e.superseded, c.stream)
	}
}

// serving describes this node's claim on a stream, if the claim has the given nonce and has not ended.
func (e *Engine) serving(id replication.StreamID, nonce uint64) status.Claim {
	e.mu.Lock()
	c := e.claims[id]
	e.mu.Unlock()
	if c == nil || c.writer.ID().Nonce != nonce || c.Err() != nil {
		return status.Claim{}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return status.Claim{Term: c.Term(), Since: c.since, Latency: c.took.recent(e.uptime())}
}
