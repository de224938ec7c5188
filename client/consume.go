package client

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// ConsumeOptions are those of Consume and ConsumeBatches. The zero value is valid.
type ConsumeOptions struct {
	// Name is the reader that walle.consumers shows while this program has the consumer.
	Name string
	// Lease is how long a standby waits for a program that has crashed. Zero means the consumer's lease, by
	// default 10 s.
	Lease time.Duration
	// CreateOn is a stream. If it is set, a consumer that does not exist is created on it, at its oldest entry.
	CreateOn string
}

// Consume calls handle for each entry of a consumer's stream, in order, beginning after the last one that was
// acknowledged. Of all programs that consume under one name, one gets the entries, and the others wait to take over.
//
// An entry is acknowledged in the background once handle has returned nil for it. So none is skipped, but after a crash,
// a takeover or the loss of a node, the last ones may be handled again. To take effect exactly once, store Entry.Entry
// together with the effect, and ignore entries up to the stored one.
//
// The context of handle ends when this program may no longer be the reader: it was fenced, its node has failed, or its
// lease has expired. Consume then waits for handle, ignores its error, and claims the consumer again.
//
// Consume ends with an error: the cause of ctx, one from handle, ErrTrimmed, or one from the cluster. Before that it
// tries to acknowledge what was handled, and releases the consumer.
func (c *Client) Consume(
	ctx context.Context, consumer string, opts ConsumeOptions, handle func(context.Context, Entry) error,
) error {
	return c.ConsumeBatches(ctx, consumer, 1, opts, func(ctx context.Context, batch []Entry) error {
		return handle(ctx, batch[0])
	})
}

// ConsumeBatches is like Consume, but handle gets all entries that have arrived, up to limit, which is at most 10,000. It
// never waits for a batch to fill. A batch is acknowledged as a whole. handle may keep the entries, but not the slice.
func (c *Client) ConsumeBatches(
	ctx context.Context, consumer string, limit int, opts ConsumeOptions, handle func(context.Context, []Entry) error,
) error {
	if limit < 1 || limit > maxBatch {
		return fmt.Errorf("the limit of a batch must be from 1 to %d, not %d", maxBatch, limit)
	}
	cand := &candidate{
		client: c, stream: stream(consumer), consumes: true, token: rand.Text(),
		opts: Options{Name: opts.Name, Lease: opts.Lease},
	}
	ctx, cancel := either(ctx, c.ctx)
	defer cancel()
	if err := c.prepareConsumer(ctx, cand.stream, opts.CreateOn, ""); err != nil {
		return err
	}
	var failure error // the handler's error. It bypasses retry, which could mistake it for a temporary error
	err := c.retry(ctx, cand.stream, func() error {
		t, err := cand.awaitTurn(ctx)
		if err != nil {
			return err
		}
		return t.serve(ctx, limit, func(ctx context.Context, batch []Entry) error {
			err := handle(ctx, batch)
			if err != nil && ctx.Err() == nil {
				failure, err = err, errBreak
			}
			return err
		})
	})
	if failure != nil {
		return failure
	}
	return err
}

// prepareConsumer checks a consumer's name. If createOn names a stream, it creates the consumer if the consumer does
// not exist.
func (c *Client) prepareConsumer(ctx context.Context, consumer stream, createOn, with string) error {
	if consumer.check() != nil {
		return fmt.Errorf("%q is not a valid name for a consumer", string(consumer))
	}
	if createOn == "" {
		return nil
	}
	return c.ask(ctx, stream(createOn), func(conn *conn) error {
		_, err := conn.query("CREATE CONSUMER IF NOT EXISTS " + consumer.sql() + " ON " + stream(createOn).sql() + with)
		return err
	})
}

// turn is one claim of a consumer, on one connection. Unlike a Claim it does not move to another node: a RESTART or a
// recovery may have changed the position meanwhile, so the next turn always begins where the cluster says.
type turn struct {
	candidate *candidate
	conn      *conn
	stream    stream
	start     Position

	handled  atomic.Int64  // the last entry for which the handler has returned nil
	progress chan struct{} // handled has risen
	deadline atomic.Int64  // the end of the lease, by now()

	// The goroutine that runs keep owns these fields.
	acknowledged int64
	renewal
}

// ackEvery is the pause after an ACK, which limits the load of a busy consumer.
const ackEvery = 10 * time.Millisecond

// awaitTurn waits for the claim on one node.
func (c *candidate) awaitTurn(ctx context.Context) (*turn, error) {
	conn, err := c.client.connect(ctx)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, conn.terminate)
	g, err := c.wait(conn)
	switch {
	case !stop():
		err = temporaryError{ctx.Err()}
	case isTrimmed(err):
		err = fmt.Errorf("%w: %w", ErrTrimmed, err)
	case hasCode(err, codeNoStream), err == nil && g.identity.id != bigint(g.row[streamIDColumn]):
		err = temporaryError{errors.New("the consumer's stream has just been renamed or dropped")}
	}
	if err != nil {
		conn.terminate()
		return nil, err
	}
	t := &turn{
		candidate: c, conn: conn, stream: stream(g.row[streamColumn]), progress: make(chan struct{}, 1),
		start: Position{Stream: g.identity.fingerprint(), Entry: bigint(g.row[nextColumn]) - 1}, renewal: g.renewal,
	}
	conn.watch(probeAfter, max(patience, g.valid/3))
	t.acknowledged = t.start.Entry
	t.handled.Store(t.start.Entry)
	t.deadline.Store(int64(g.asked + g.valid))
	return t, nil
}

// serve calls handle on this goroutine, while another keeps the claim. The error is temporary if a new turn should follow.
func (t *turn) serve(ctx context.Context, limit int, handle func(context.Context, []Entry) error) error {
	ctx, lose := context.WithCancelCause(ctx)
	defer lose(nil)
	delivered := make(chan struct{})
	var keeper sync.WaitGroup
	keeper.Go(func() { lose(temporaryError{t.keep(delivered, lose)}) })
	defer func() {
		close(delivered)
		keeper.Wait()
		t.conn.terminate() // only now may a standby begin. A failed connection is already closed, and releases nothing
	}()
	err := t.deliver(ctx, limit, handle)
	switch {
	case err == errBreak:
		return err
	case ctx.Err() != nil:
		err = temporaryError{context.Cause(ctx)}
	case errors.Is(err, ErrDiverged), errors.Is(err, ErrTrimmed): // the next claim tells where to go on, if anywhere
		err = temporaryError{err}
	}
	return interruptedIf(t.handled.Load() > t.start.Entry, err)
}

func (t *turn) deliver(ctx context.Context, limit int, handle func(context.Context, []Entry) error) error {
	for batch, err := range t.candidate.client.batches(ctx, t.stream, t.start, limit) {
		if err != nil {
			return err
		}
		if now() >= time.Duration(t.deadline.Load()) { // timers stand still while the machine is suspended
			break
		}
		last := batch[len(batch)-1].Entry // handle may reorder the batch
		if err := handle(ctx, batch); err != nil {
			return err
		}
		t.handled.Store(last)
		select {
		case t.progress <- struct{}{}:
		default:
		}
	}
	return temporaryError{errExpired}
}

// keep acknowledges handled entries and renews the lease, until an acknowledgement or a renewal fails, or the delivery
// has ended. It calls lose if the lease expires.
func (t *turn) keep(delivered <-chan struct{}, lose func(error)) error {
	expiry := time.AfterFunc(t.asked+t.valid-now(), func() { lose(t.conn.fail(errExpired)) })
	defer expiry.Stop()
	renew := time.NewTicker(t.valid / 6)
	defer renew.Stop()
	progress := t.progress
	var rested <-chan time.Time
	for {
		var err error
		select {
		case <-progress:
			err = t.acknowledge()
			progress, rested = nil, time.After(ackEvery)
		case <-rested:
			progress = t.progress
		case <-renew.C:
			if err = t.renew(); err == nil {
				expiry.Reset(t.asked + t.valid - now())
			}
		case <-delivered:
			return errors.Join(errReleased, t.acknowledge())
		}
		if err != nil {
			return err
		}
	}
}

func (t *turn) acknowledge() error {
	handled := t.handled.Load()
	if handled == t.acknowledged {
		return nil
	}
	t.acknowledged = handled // after an error the turn ends
	_, err := t.conn.query("ACK "+t.candidate.object()+" TO $1", handled)
	return err
}

func (t *turn) renew() error {
	asked := now()
	r, err := t.conn.query("RENEW " + t.candidate.object())
	if err != nil {
		return err
	}
	t.renewal = renewal{asked, milliseconds(r.row[validColumn])}
	t.deadline.Store(int64(t.asked + t.valid))
	return nil
}
