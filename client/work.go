package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// WorkOptions are those of Work. The zero value is valid.
type WorkOptions struct {
	// Handlers is how many entries are handled at once, at most 10,000. Zero is 1.
	Handlers int
	// Name is the worker that walle.deliveries shows. The default is the application_name, or else the role.
	Name string
	// CreateOn is a stream. If it is set, a consumer that does not exist is created on it, with readers = 'any'.
	CreateOn string
	// Grace is how long handlers may go on once Work is ending, before their contexts end too. Zero is 10 s.
	Grace time.Duration
	// Text makes [Entry.Raw] return PostgreSQL's text format, for programs that pass values on without knowing their types.
	Text bool
}

const (
	maxBatch     = 10_000 // the limit of RECEIVE
	defaultGrace = 10 * time.Second
)

// Work calls handle for entries of a consumer with readers = 'any', on several goroutines at once. All programs that work
// under one name share the entries. If the consumer is ordered, each key's entries are handled one after the other.
//
// If handle returns nil, the entry is acknowledged. After an error or a crash it comes again, here or elsewhere, and after
// the consumer's max_attempts it is parked with the error's text. An entry may be handled twice, so make that harmless.
//
// The entry's timeout is renewed while handle runs, also through the loss of a node. If that does not succeed in time,
// the context of handle ends, because another worker may get the entry.
//
// Work ends with an error: the cause of ctx, ErrTrimmed, or one from the cluster. Before that it stops asking for entries,
// waits for the handlers of those that it has received, and tries to report their results.
func (c *Client) Work(
	ctx context.Context, consumer string, opts WorkOptions, handle func(context.Context, Entry) error,
) error {
	if opts.Handlers < 0 || opts.Handlers > maxBatch || opts.Grace < 0 {
		return fmt.Errorf("invalid options: Handlers must be from 0 to %d, and Grace cannot be negative", maxBatch)
	}
	opts.Handlers, opts.Grace = max(opts.Handlers, 1), cmp.Or(opts.Grace, defaultGrace)
	ctx, cancel := either(ctx, c.ctx)
	defer cancel()
	if err := c.prepareConsumer(ctx, stream(consumer), opts.CreateOn, " WITH (readers = 'any')"); err != nil {
		return err
	}
	w := &worker{client: c, consumer: stream(consumer), opts: opts, handle: handle}
	return w.run(ctx)
}

// worker is one call of Work. It receives only as many entries as it has idle handlers, so none waits here while
// another program could handle it.
type worker struct {
	client   *Client
	consumer stream
	opts     WorkOptions
	handle   func(context.Context, Entry) error

	busy  atomic.Int64 // entries that were received, and whose result is not reported yet
	freed event        // busy has fallen

	results, renewals *reporter // apart, so that many failures delay no renewal
}

func (w *worker) run(ctx context.Context) error {
	ctx, stop := context.WithCancelCause(ctx)
	handling, cancel := w.client.outlive(ctx, w.opts.Grace)
	defer cancel()
	w.results, w.renewals = w.startReporter(stop), w.startReporter(stop)
	defer w.results.close()
	defer w.renewals.close()

	var handlers sync.WaitGroup
	err := w.client.retry(ctx, w.consumer, func() error {
		return w.receive(ctx, func(d delivery) {
			w.busy.Add(1)
			handlers.Go(func() {
				w.finish(ctx, d, w.attempt(handling, d))
				w.busy.Add(-1)
				w.freed.notify()
			})
		})
	})
	stop(err)
	handlers.Wait()
	return err
}

// receive passes deliveries from one node to start. It does not interrupt a RECEIVE when ctx ends: entries that are
// under way would have to wait for their timeout.
func (w *worker) receive(ctx context.Context, start func(delivery)) error {
	conn, err := w.client.connect(ctx)
	if err != nil {
		return err
	}
	defer conn.terminate()
	defer context.AfterFunc(w.client.ctx, conn.close)()
	r := &receiver{conn: conn, consumer: w.consumer}
	if err := r.configure(w.opts); err != nil {
		return err
	}
	idle := func() int { return w.opts.Handlers - int(w.busy.Load()) }
	for worked := false; w.freed.await(ctx, func() bool { return idle() > 0 }) == nil && ctx.Err() == nil; worked = true {
		batch, err := r.next(idle())
		if err != nil {
			return interruptedIf(worked, err)
		}
		for _, d := range batch {
			start(d)
		}
	}
	return context.Cause(ctx)
}

var errTimedOut = errors.New("the entry's timeout could not be renewed in time")

// attempt calls the handler, and renews the delivery until that returns, even if ctx ends.
func (w *worker) attempt(ctx context.Context, d delivery) error {
	if now()-d.asked > d.timeout/2 { // RECEIVE has waited, so little of the timeout is certain to be left
		d.asked = now()
		if err := w.renewals.send(ctx, verdict{verb: "RENEW"}, d.receipt); err != nil {
			return err
		}
	}
	ctx, lose := context.WithCancelCause(ctx)
	var keeper sync.WaitGroup
	defer keeper.Wait()
	running, returned := context.WithCancel(context.Background())
	defer returned()
	keeper.Go(func() { lose(w.keep(running, d)) })
	return w.handle(ctx, d.entry)
}

// keep renews a delivery until that fails, or ctx ends.
func (w *worker) keep(ctx context.Context, d delivery) error {
	for {
		select {
		case <-time.After(d.untilRenewal()):
		case <-ctx.Done():
			return ctx.Err()
		}
		valid, cancel := context.WithTimeoutCause(ctx, d.asked+d.timeout-now(), errTimedOut)
		d.asked = now()
		err := w.renewals.send(valid, verdict{verb: "RENEW"}, d.receipt)
		cancel()
		if err != nil {
			return err
		}
	}
}

// finish reports the result of an attempt. It does so after the timeout too, which a new dispatcher starts again.
func (w *worker) finish(ctx context.Context, d delivery, failure error) {
	ctx, cancel := w.client.outlive(ctx, 2*patience)
	defer cancel()
	if err := w.results.send(ctx, verdictOf(failure), d.receipt); err != nil && failure == nil {
		w.client.log().Warn("walle: an entry was handled, but may come again",
			"consumer", string(w.consumer), "entry", d.entry.Entry, "error", err)
	}
}

// outlive returns a context that ends some time after ctx, or at once with the client.
func (c *Client) outlive(ctx context.Context, by time.Duration) (context.Context, context.CancelFunc) {
	longer, cancel := either(context.WithoutCancel(ctx), c.ctx)
	stop := context.AfterFunc(ctx, func() {
		select {
		case <-time.After(by):
			cancel()
		case <-longer.Done():
		}
	})
	return longer, func() { stop(); cancel() }
}
