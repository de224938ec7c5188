package client_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/tools/longtest"
)

// newQueue is newShared with n entries of different keys, and a consumer for workers.
func newQueue(t *testing.T, n int, options string) *fixture {
	f := newShared(t)
	f.exec("CREATE CONSUMER %s ON %s WITH (readers = 'any', retry_delay = '1ms', " + options + ")")
	var events []client.Event
	for i := range n {
		events = append(events, item(fmt.Sprint(i), "pen", 0))
	}
	f.publish(f.client(), events...)
	return f
}

// work starts Work. The function that it returns ends it.
func (f *fixture) work(c *client.Client, opts client.WorkOptions, handle func(context.Context, client.Entry) error) func() {
	ctx, cancel := context.WithCancel(f.ctx)
	ended := make(chan error, 1)
	go func() { ended <- c.Work(ctx, f.stream, opts, handle) }()
	return func() {
		cancel()
		f.fails(<-ended, context.Canceled, "")
	}
}

func (f *fixture) deliveryField(column string) string {
	return f.consumerField("(SELECT max(" + column + ") FROM walle.deliveries WHERE consumer = $1)")
}

// workInOrder works until it has seen so many entries, and demands that no cart's versions have a gap.
func (f *fixture) workInOrder(c *client.Client, consumer string, entries int) {
	ctx, stop := context.WithCancelCause(f.ctx)
	defer stop(nil)
	var mu sync.Mutex
	versions := map[string]int64{}
	err := c.Work(ctx, consumer, client.WorkOptions{Handlers: 4}, func(_ context.Context, e client.Entry) error {
		mu.Lock()
		defer mu.Unlock()
		var cart string
		switch err := e.Scan(&cart); {
		case err != nil || e.Version > versions[cart]+1:
			stop(fmt.Errorf("version %d follows %d; error %v", e.Version, versions[cart], err))
		case e.Version > versions[cart]:
			versions[cart]++
			entries--
		}
		if entries == 0 {
			stop(nil)
		}
		return nil
	})
	if !errors.Is(err, context.Canceled) {
		f.Error(err)
	}
}

// TestWork fails if Work takes more entries than it has handlers, loses results with its connections, or parks an entry
// without its error.
func TestWork(t *testing.T) {
	t.Parallel()
	f := newQueue(t, 5, "timeout = '10min', max_attempts = 2")
	c, network := f.faultyClient()
	var calls atomic.Int32
	proceed := make(chan struct{})
	stop := f.work(c, client.WorkOptions{Handlers: 3, Name: "o'hara"}, func(_ context.Context, e client.Entry) error {
		calls.Add(1)
		<-proceed
		if e.Entry == 5 {
			return errors.New("bad \x00\xff")
		}
		return nil
	})
	f.until("three handlers run", func() bool { return calls.Load() >= 3 })
	if n := f.consumerField("in_flight"); n != "3" {
		t.Errorf("%s entries are in flight", n)
	}
	network.cut(false)
	close(proceed)
	f.until("an entry is parked", func() bool { return f.consumerField("parked") == "1" })
	stop()
	got := fmt.Sprintln(calls.Load(), f.consumerField("entry_id"), f.deliveryField("worker"), f.deliveryField("error"))
	if got != "6 4 o'hara bad ??\n" {
		t.Errorf("calls, position, worker and error: %s", got)
	}
}

// TestWorkRenews_Slow fails if a slow handler's entry is not renewed, or if the handler goes on when that is impossible.
func TestWorkRenews_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	f := newQueue(t, 1, "timeout = '1500ms', max_attempts = 100")
	c, network := f.faultyClient()
	var lost atomic.Bool
	stop := f.work(c, client.WorkOptions{Grace: time.Millisecond}, func(ctx context.Context, _ client.Entry) error {
		<-ctx.Done()
		lost.Store(true)
		return nil
	})
	f.until("the entry is out", func() bool { return f.deliveryField("due_at") != "" })
	first, since := f.deliveryField("due_at + interval '200ms'"), f.deliveryField("since")
	f.until("it is renewed", func() bool { return f.deliveryField("due_at") > first && f.deliveryField("state") == "in_flight" })
	if now := f.deliveryField("since"); now != since && f.deliveryField("attempts") == "1" {
		t.Errorf("the renewal has moved since from %s to %s", since, now)
	}
	network.cut(true)
	f.until("the handler is stopped", lost.Load)
	network.cut(false)
	stop()
}

// TestWorkEnds fails if a handler outlasts its grace, if its entry then waits for the timeout or has used an attempt,
// or if Work keeps trying a consumer that it cannot use.
func TestWorkEnds(t *testing.T) {
	t.Parallel()
	f := newQueue(t, 2, "timeout = '10min', max_attempts = 1")
	c := f.client()
	stop := f.work(c, client.WorkOptions{Grace: time.Millisecond}, func(ctx context.Context, _ client.Entry) error {
		<-ctx.Done()
		return ctx.Err()
	})
	f.until("an entry is out", func() bool { return f.consumerField("in_flight") == "1" })
	stop()
	if n := f.consumerField("(in_flight + parked)"); n != "0" {
		t.Errorf("%s entries are in flight or parked", n)
	}
	work := func(handlers int) error {
		return c.Work(f.ctx, f.stream, client.WorkOptions{Handlers: handlers}, func(context.Context, client.Entry) error {
			return errors.New("too late")
		})
	}
	f.fails(work(-1), nil, "Handlers")
	f.exec("ALTER STREAM %s SET (expiring_keys)", "TRIM STREAM %s TO 2 FORCE")
	f.fails(work(1), client.ErrTrimmed, "")
	f.exec("DROP CONSUMER %s")
	f.fails(work(1), nil, "42704")
	f.exec("CREATE CONSUMER %s ON %s")
	f.fails(work(1), nil, "has one reader")
}

// TestWorkWithOneConnection fails if a worker that gets no second connection cannot renew or acknowledge.
func TestWorkWithOneConnection(t *testing.T) {
	t.Parallel()
	f := newQueue(t, 2, "timeout = '1500ms', max_attempts = 100")
	config, err := pgx.ParseConfig(cluster.URL())
	f.ok(err)
	n := &network{limit: 1}
	config.DialFunc, config.Fallbacks = n.dial, nil
	c := client.NewFromConfig(config)
	defer c.Close()
	defer f.work(c, client.WorkOptions{Handlers: 8, CreateOn: f.stream}, func(ctx context.Context, e client.Entry) error {
		for first, tick := time.Now().Add(e.Remaining()), time.Tick(time.Millisecond); ctx.Err() == nil; <-tick {
			if e.Remaining() > max(0, time.Until(first))+100*time.Millisecond {
				break // it was renewed
			}
		}
		return ctx.Err()
	})()
	f.until("both are done", func() bool { return f.consumerField("entry_id") == "2" })
}

// timeOut receives an entry so many times, as workers that die.
func (f *fixture) timeOut(times int) {
	for range times {
		f.exec("RECEIVE FROM %s WAIT '1min'")
	}
}

// TestCancelRunning_Slow fails if a handler is not told why it has to stop, or if its entry comes again.
func TestCancelRunning_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	f := newQueue(t, 1, "timeout = '9s'")
	c := f.client()
	defer f.work(c, client.WorkOptions{}, func(ctx context.Context, e client.Entry) error {
		_, err := c.Queue(f.stream).CancelRunning(f.ctx, e.Entry)
		<-ctx.Done()
		if err != nil || !errors.Is(context.Cause(ctx), client.ErrCancelled) {
			t.Errorf("error %v, and the cause %v", err, context.Cause(ctx))
		}
		return ctx.Err()
	})()
	f.until("it is done", func() bool { return f.consumerField("entry_id") == "1" })
}

// TestWorkAlone fails if an entry whose workers have died runs beside another, or waits for that with its last attempt.
func TestWorkAlone(t *testing.T) {
	t.Parallel()
	for maxAttempts, inFlight := range map[int]string{6: "1", 9: "2"} {
		f := newQueue(t, 1, fmt.Sprint("timeout = '1ms', max_attempts = ", maxAttempts))
		f.timeOut(5)
		f.exec("ALTER CONSUMER %s SET (timeout = '10min')")
		c := f.client()
		var running atomic.Int32
		var postponed atomic.Bool
		proceed := make(chan struct{})
		stop := f.work(c, client.WorkOptions{Handlers: 4}, func(_ context.Context, e client.Entry) error {
			if !postponed.Swap(true) {
				return client.Postpone(long)
			}
			defer running.Add(-1)
			if running.Add(1) > 1 {
				t.Errorf("entry %d runs beside another", e.Entry)
			}
			<-proceed
			return nil
		})
		f.until("the suspect is postponed", postponed.Load)
		f.publish(c, item("neighbour", "pen", 0))
		f.until("its neighbour runs", func() bool { return running.Load() == 1 })
		_, err := c.Queue(f.stream).RunNow(f.ctx, 1)
		f.ok(err)
		f.publish(c, item("later", "pen", 0))
		f.until("the worker has taken no more", func() bool { return f.consumerField("in_flight") == inFlight })
		close(proceed)
		f.until("all are done", func() bool { return f.consumerField("entry_id") == "3" })
		stop()
	}
}

// TestWorkBesideLongEntry_Slow fails if one long handler and an entry whose workers have died stop all other handlers.
func TestWorkBesideLongEntry_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	f := newQueue(t, 1, "timeout = '1ms', max_attempts = 100")
	f.timeOut(5)
	f.exec("ALTER CONSUMER %s SET (timeout = '2s')")
	c := f.client()
	var began, later atomic.Bool
	defer f.work(c, client.WorkOptions{Handlers: 4, Grace: time.Millisecond}, func(ctx context.Context, e client.Entry) error {
		switch {
		case e.Entry == 1 && !began.Load():
			return client.Postpone(long)
		case e.Entry == 2 && !began.Swap(true):
			<-ctx.Done()
		case e.Entry == 3:
			later.Store(true)
		}
		return nil
	})()
	f.publish(c, item("long", "pen", 0))
	f.until("the long entry runs", began.Load)
	_, err := c.Queue(f.stream).RunNow(f.ctx, 1)
	f.ok(err)
	f.publish(c, item("later", "pen", 0))
	f.until("a later entry runs", later.Load)
}

// TestWorkStartsNothingWhileEnding fails if the RECEIVE that is under way at a shutdown starts a handler. Here it gets
// the entry that the same worker has just handed back.
func TestWorkStartsNothingWhileEnding(t *testing.T) {
	t.Parallel()
	f := newQueue(t, 1, "timeout = '10min', max_attempts = 1")
	var calls atomic.Int32
	stop := f.work(f.client(), client.WorkOptions{Handlers: 2, Grace: 1}, func(ctx context.Context, _ client.Entry) error {
		calls.Add(1)
		<-ctx.Done()
		return ctx.Err()
	})
	f.until("the handler runs", func() bool { return calls.Load() == 1 })
	stop()
	if waiting := f.consumerField("waiting"); calls.Load() != 1 || waiting != "1" {
		t.Errorf("%d calls, and %s entries wait", calls.Load(), waiting)
	}
}

// TestQueue fails if Postpone uses an attempt, if Park waits for more of them, or if a control has no effect.
func TestQueue(t *testing.T) {
	t.Parallel()
	f := newQueue(t, 3, "timeout = '10min'")
	c := f.client()
	q := c.Queue(f.stream)
	change := func(control func(context.Context, ...int64) ([]int64, error), id int64) {
		if changed, err := control(f.ctx, id, 99); len(changed) != 1 || changed[0] != id {
			t.Fatalf("changed %v, want %d; error %v", changed, id, err)
		}
	}
	f.ok(errors.Join(q.Pause(f.ctx), q.SetMaxInFlight(f.ctx, 1)))
	f.fails(q.SetMaxInFlight(f.ctx, -1), nil, "22023")
	var fixed atomic.Bool
	defer f.work(c, client.WorkOptions{Handlers: 3}, func(_ context.Context, e client.Entry) error {
		switch {
		case e.Attempt != 1 || e.Entry == 3:
			t.Errorf("got attempt %d of entry %d", e.Attempt, e.Entry)
		case fixed.Load():
		case e.Entry == 1:
			return fmt.Errorf("busy: %w", client.Postpone(2*client.MaxDelay))
		default:
			return fmt.Errorf("mail: %w", client.Park(errors.New("no such address")))
		}
		return nil
	})()
	change(q.Cancel, 3)
	f.ok(q.Resume(f.ctx))
	f.until("one is delayed, and one parked", func() bool { return f.consumerField("(delayed * parked)") == "1" })
	if got := f.deliveryField("error") + f.consumerField("max_in_flight"); got != "mail: no such address1" {
		t.Errorf("the error and the limit: %s", got)
	}
	fixed.Store(true)
	f.ok(q.SetMaxInFlight(f.ctx, 0))
	change(q.RunNow, 1)
	change(q.Retry, 2)
	f.until("all are done", func() bool { return f.consumerField("entry_id") == "3" })
}

// TestConsumeBatches fails if a batch is too large or out of order, or if a part of a failed one is acknowledged.
func TestConsumeBatches(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.append(f.campaign(f.client()), "1", "2", "3", "4", "5", "6", "7", "8")
	var handled int64
	failure, opts := errors.New("the handler has failed"), client.ConsumeOptions{Lease: long, CreateOn: f.stream}
	err := f.client().ConsumeBatches(f.ctx, f.stream, 3, opts, func(_ context.Context, batch []client.Entry) error {
		f.until("the last batch is acknowledged", func() bool { return f.consumerField("entry_id") == fmt.Sprint(handled) })
		for i, e := range batch {
			if i >= 3 || e.Entry != handled+int64(i)+1 {
				return fmt.Errorf("entry %d has index %d in the batch after entry %d", e.Entry, i, handled)
			}
			if e.Entry == 8 {
				return failure
			}
		}
		handled += int64(len(batch))
		clear(batch)
		return nil
	})
	f.fails(err, failure, "")
	if got := f.consumerField("entry_id"); got != fmt.Sprint(handled) {
		t.Errorf("the position is %s, want %d", got, handled)
	}
}

// TestWorkTimeLimit fails if a hung handler keeps its entry, uses no attempt, or holds up its worker.
func TestWorkTimeLimit(t *testing.T) {
	t.Parallel()
	f := newQueue(t, 1, "timeout = '10min', max_attempts = 2")
	var told atomic.Int32
	stop := f.work(f.client(), client.WorkOptions{TimeLimit: 20 * time.Millisecond}, func(ctx context.Context, _ client.Entry) error {
		<-ctx.Done()
		told.Add(1)
		<-t.Context().Done()
		return nil
	})
	f.until("the entry is parked", func() bool { return f.deliveryField("state") == "parked" && told.Load() == 2 })
	if got := f.deliveryField("error"); got != "the handler has exceeded its time limit of 20ms" {
		t.Errorf("the error is %q", got)
	}
	stop()
}
