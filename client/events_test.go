package client_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/tools/longtest"
)

// newShared is newFixture for a shared stream with a key.
func newShared(t testing.TB) *fixture {
	f := newFixture(t)
	f.exec("DROP STREAM %s", "CREATE STREAM %s (cart text, item text) WITH (writers = 'any', key = 'cart')")
	return f
}

func item(cart, name string, version int64) client.Event {
	return client.Event{Values: []any{cart, name}, Version: version}
}

func (f *fixture) publish(c *client.Client, events ...client.Event) client.Receipt {
	f.Helper()
	receipt, err := c.Publish(f.ctx, f.stream, events...)
	f.ok(err)
	return receipt
}

// items returns the entries of a stream from newShared.
func (f *fixture) items() (items []string) {
	f.Helper()
	c := f.client()
	defer c.Close()
	for e, err := range c.Read(f.ctx, f.stream, client.Position{}) {
		var cart, name string
		f.ok(err)
		f.ok(e.Scan(&cart, &name))
		items = append(items, fmt.Sprint(cart, e.Version, " ", name))
	}
	return items
}

func (f *fixture) wantItems(want ...string) {
	f.Helper()
	if got := f.items(); !slices.Equal(got, want) {
		f.Fatalf("the stream has %q, want %q", got, want)
	}
}

// TestPublishRefused fails if bad events are appended, get no clear error, or disturb later ones.
func TestPublishRefused(t *testing.T) {
	t.Parallel()
	f := newShared(t)
	c := f.client()
	f.publish(c, item("a", "pen", 1), item("a", "ink", 2))
	for text, events := range map[string][]client.Event{
		"needs from 1 to":          nil,
		"it has 0 Values":          {{Data: []byte("x")}},
		"it has 3 Values":          {{Values: []any{"a", "b", "c"}}},
		"needs a Version":          {{Values: []any{"a"}, Idempotent: true}},
		"exceed the limit":         {item("a", string(make([]byte, 17<<20)), 0)},
		"23502":                    {item("b", "pen", 1), {Values: []any{nil}}},
		"(a, 2) already exists":    {item("b", "pen", 1), item("a", "ink", 2)},
		"The current version is 2": {item("a", "cap", 4)},
	} {
		_, err := c.Publish(f.ctx, f.stream, events...)
		f.fails(err, nil, text)
	}
	_, err := c.Publish(f.ctx, newFixture(t).stream, client.Event{})
	f.fails(err, nil, "is not shared")
	_, err = c.Publish(f.ctx, "no such stream", client.Event{})
	f.fails(err, nil, "42P01")

	f.exec("ALTER STREAM %s RENAME COLUMN item TO article")
	f.publish(c, item("a", "cap", 3))
	f.exec("ALTER STREAM %s ADD COLUMN cents int")
	f.publish(c, client.Event{Values: []any{"b", "pad", 250}})
	f.wantItems("a1 pen", "a2 ink", "a3 cap", "b1 pad")

	_, err = c.Publish(f.ctx, f.stream,
		client.Event{Values: []any{"a", "cap"}, Version: 3, Idempotent: true}, item("c", "new", 1))
	if conflict, ok := errors.AsType[*client.ConflictError](err); !ok || conflict.Current != 3 {
		t.Errorf("events that are partly a retry: %v", err)
	}

	f.exec("ALTER STREAM %s SET (expiring_keys)", "TRIM STREAM %s TO 2")
	_, err = c.Publish(f.ctx, f.stream, client.Event{Values: []any{"a", "other"}, Version: 1, Idempotent: true})
	f.fails(err, client.ErrUnknown, "cannot be compared")
	_, err = c.Publish(f.ctx, f.stream,
		client.Event{Values: []any{"a", "other"}, Version: 1, Idempotent: true}, item("c", "new", 1))
	f.fails(err, client.ErrUnknown, "cannot be compared")
	c.Close()
	_, err = c.Publish(f.ctx, f.stream, item("a", "late", 0))
	f.fails(err, client.ErrClosed, "")
}

// TestPublishWithoutAnswer fails if events whose answer is lost are appended twice, or get the wrong outcome.
func TestPublishWithoutAnswer(t *testing.T) {
	t.Parallel()
	f := newShared(t)
	c, network := f.faultyClient()
	// loseAnswer publishes events, and breaks the connection once the stream has so many entries.
	loseAnswer := func(entries int, events ...client.Event) (receipt client.Receipt, err error) {
		f.publish(c, item("z", "opens", int64(entries/3)))
		network.deafen()
		var publishing sync.WaitGroup
		publishing.Go(func() { receipt, err = c.Publish(f.ctx, f.stream, events...) })
		f.until("the events are appended", func() bool { return len(f.items()) >= entries })
		network.cut(false)
		publishing.Wait()
		return receipt, err
	}
	receipt, err := loseAnswer(3, item("a", "pen", 1), item("a", "ink", 2))
	f.ok(err)
	if receipt.Entry != 3 || receipt.Version != 2 || receipt.Term == 0 {
		t.Errorf("the receipt is %+v", receipt)
	}
	_, err = loseAnswer(6, item("a", "cap", 3), item("b", "pad", 0))
	f.fails(err, client.ErrUnknown, "")
	f.wantItems("z1 opens", "a1 pen", "a2 ink", "z2 opens", "a3 cap", "b1 pad")
}

// TestPublishConvertedValues fails if a repeat is not recognized because the column rounds its key, or if the bytes of a
// uuid are refused.
func TestPublishConvertedValues(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.exec("DROP STREAM %s", "CREATE STREAM %s (amount numeric(6,2) PRIMARY KEY, id uuid) WITH (writers = 'any')")
	c, e := f.client(), client.Event{Values: []any{9.999, []byte("0123456789abcdef")}, Idempotent: true}
	if first, again := f.publish(c, e), f.publish(c, e); again != first {
		t.Errorf("the receipts are %+v and %+v", first, again)
	}
}

// TestDataBesideNewColumn fails if a program that knows only Data stops working when its stream gets a column.
func TestDataBesideNewColumn(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.exec("DROP STREAM %s", "CREATE STREAM %s (data bytea) WITH (writers = 'any')", "ALTER STREAM %s ADD COLUMN note text")
	c := f.client()
	f.publish(c, client.Event{Data: []byte("pen")})
	for e, err := range c.Follow(f.ctx, f.stream, client.Position{}) {
		if err != nil || string(e.Data) != "pen" {
			t.Errorf("%q, %v", e.Data, err)
		}
		break
	}
}

// TestRequireTLSOfPlainNode fails if a client retries a login that cannot succeed.
func TestRequireTLSOfPlainNode(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	address, _, _ := strings.Cut(cluster.URL(), "?")
	config, err := pgx.ParseConfig(address + "?sslmode=require")
	f.ok(err)
	c := client.NewFromConfig(config)
	defer c.Close()
	if _, err := c.Publish(f.ctx, f.stream, client.Event{}); f.ctx.Err() != nil || !strings.Contains(fmt.Sprint(err), "demands TLS") {
		t.Error(err)
	}
}

// TestPublishUnique fails if an event with a unique key is appended twice, or needs a version to be repeated.
func TestPublishUnique(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.exec("DROP STREAM %s", "CREATE STREAM %s (cart text PRIMARY KEY, item text) WITH (writers = 'any')")
	c, network := f.faultyClient()
	once := func(cart, name string) client.Event { return client.Event{Values: []any{cart, name}, Idempotent: true} }
	first := f.publish(c, once("a", "pen"))
	if again := f.publish(c, once("a", "pen")); again != first || first.Version != 1 {
		t.Errorf("the receipts are %+v and %+v", first, again)
	}
	for _, e := range []client.Event{item("a", "pen", 0), once("a", "other")} {
		_, err := c.Publish(f.ctx, f.stream, e)
		if conflict, ok := errors.AsType[*client.ConflictError](err); !ok || conflict.Current != 1 {
			t.Errorf("%+v: %v", e, err)
		}
	}
	f.publish(c, once("a", "pen"), once("b", "ink"))

	network.deafen()
	var publishing sync.WaitGroup
	publishing.Go(func() {
		if receipt, err := c.Publish(f.ctx, f.stream, item("c", "cap", 0)); err != nil || receipt.Entry != 3 {
			t.Errorf("after a lost answer: %+v, %v", receipt, err)
		}
	})
	f.until("the event is appended", func() bool { return len(f.items()) == 3 })
	network.cut(false)
	publishing.Wait()
	f.wantItems("a1 pen", "b1 ink", "c1 cap")
}

// TestPublishToNamesake fails if an event whose answer is lost is repeated in the next stream of that name.
func TestPublishToNamesake(t *testing.T) {
	t.Parallel()
	f := newShared(t)
	c, network := f.faultyClient()
	f.publish(c, item("z", "opens", 1))
	network.deafen()
	ended := make(chan error, 1)
	go func() {
		_, err := c.Publish(f.ctx, f.stream, item("a", "pen", 1))
		ended <- err
	}()
	f.until("the event is appended", func() bool { return len(f.items()) == 2 })
	f.exec("DROP STREAM %s", "CREATE STREAM %s (cart text, item text) WITH (writers = 'any', key = 'cart')")
	network.cut(false)
	f.fails(<-ended, client.ErrUnknown, "another stream")
	f.wantItems()
}

// TestPublishAfterChange fails if a retry does not recognize its event after a change of the columns, or if an open
// connection appends to a stream other than the one that a retry would ask.
func TestPublishAfterChange(t *testing.T) {
	t.Parallel()
	f := newShared(t)
	c, network := f.faultyClient()
	f.publish(c, item("z", "opens", 1))
	network.deafen()
	ended := make(chan error, 1)
	go func() {
		_, err := c.Publish(f.ctx, f.stream, item("a", "pen", 1))
		ended <- err
	}()
	observer := f.client()
	f.until("the event is appended", func() bool {
		at, err := observer.Tail(f.ctx, f.stream)
		return err == nil && at.Entry == 2
	})
	f.exec("ALTER STREAM %s RENAME COLUMN item TO old", "ALTER STREAM %s ADD COLUMN cents int DEFAULT 5")
	network.cut(false)
	f.ok(<-ended)
	f.wantItems("z1 opens", "a1 pen")

	// The open connection would write by its old names, and so exchange the values.
	f.exec("DROP STREAM %s",
		"CREATE STREAM %s (old text, cart text, item text) WITH (writers = 'any', key = 'cart')")
	f.publish(c, item("first", "second", 1))
	f.wantItems("first1 second")
}

// consumerField returns a column of walle.consumers as text.
func (f *fixture) consumerField(column string) (value string) {
	f.Helper()
	conn, err := pgx.Connect(f.ctx, cluster.URL())
	f.ok(err)
	defer conn.Close(f.ctx)
	query := "SELECT coalesce(" + column + "::text, '') FROM walle.consumers WHERE name = $1"
	f.ok(conn.QueryRow(f.ctx, query, f.stream).Scan(&value))
	return value
}

// TestConsume fails if a standby does not go on with the entry whose handler has failed, or if a reader goes on after a
// RESTART, or past trimmed entries.
func TestConsume(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.append(f.campaign(f.client()), "1", "2", "3", "4", "5")
	f.exec("CREATE CONSUMER %s ON %s")
	consume := func(handle func(context.Context, client.Entry) error) <-chan error {
		c, ended := f.client(), make(chan error, 1)
		go func() { ended <- c.Consume(f.ctx, f.stream, client.ConsumeOptions{Lease: long}, handle) }()
		return ended
	}
	failure := errors.New("the handler has failed")
	failing, fail := context.WithCancel(f.ctx)
	defer fail()
	anna := consume(func(_ context.Context, e client.Entry) error {
		if e.Entry < 3 {
			return nil
		}
		<-failing.Done()
		return failure
	})
	f.until("entry 2 is acknowledged", func() bool { return f.consumerField("entry_id") == "2" })

	var first atomic.Int64
	restarted, restart := context.WithCancel(f.ctx)
	defer restart()
	ben := consume(func(ctx context.Context, e client.Entry) error {
		switch first.CompareAndSwap(0, e.Entry); {
		case failing.Err() == nil:
			return errors.New("the standby has not waited")
		case e.Entry == 1:
			return failure
		case e.Entry == 3:
			<-restarted.Done()
			return nil // its ACK is fenced, which stops the handler of entry 4
		}
		<-ctx.Done()
		return ctx.Err()
	})
	fail()
	f.fails(<-anna, failure, "")
	f.until("the standby takes over", func() bool { return first.Load() != 0 })
	if first.Load() != 3 {
		t.Errorf("the standby begins with entry %d", first.Load())
	}
	f.exec("ALTER CONSUMER %s RESTART FROM 1")
	restart()
	f.fails(<-ben, failure, "")

	f.exec("TRIM STREAM %s TO 5")
	f.fails(<-consume(func(context.Context, client.Entry) error { return failure }), client.ErrTrimmed, "")
	f.fails(f.client().Consume(f.ctx, "no such consumer", client.ConsumeOptions{}, nil), nil, "42704")
}

// TestConsumeBehindTrim fails if a trim of entries that the reader has got on another connection makes it lost.
func TestConsumeBehindTrim(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.append(f.campaign(f.client()), "1", "2")
	done := errors.New("done")
	opts := client.ConsumeOptions{Lease: long, CreateOn: f.stream}
	f.fails(f.client().Consume(f.ctx, f.stream, opts, func(_ context.Context, e client.Entry) error {
		if e.Entry == 2 {
			return done
		}
		f.exec("TRIM STREAM %s TO 2")
		return nil
	}), done, "")
	if got := f.consumerField("entry_id"); got != "1" {
		t.Errorf("the consumer is at entry %s", got)
	}
}

// TestConsumeCutOff fails if a reader that reaches no node keeps its handler running, or does not go on afterwards.
func TestConsumeCutOff(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.append(f.campaign(f.client()), "1")
	c, network := f.faultyClient()
	again, stopped := errors.New("the entry is delivered again"), false
	opts := client.ConsumeOptions{Lease: time.Second, CreateOn: f.stream}
	err := c.Consume(f.ctx, f.stream, opts, func(ctx context.Context, _ client.Entry) error {
		if stopped {
			return again
		}
		network.deafen()
		<-ctx.Done()
		stopped = true
		network.cut(false)
		return ctx.Err()
	})
	f.fails(err, again, "")
}

// TestEventsSurviveKill_Slow fails if the loss of the node of the publishers and readers loses, repeats or skips an event.
// Each publisher also competes with another for the versions of its cart.
func TestEventsSurviveKill_Slow(t *testing.T) {
	longtest.Slow(t)
	const publishers, each = 8, 20
	f := newShared(t)
	f.exec("CREATE CONSUMER packers ON %s WITH (readers = 'any', timeout = '1s', retry_delay = '1ms', max_attempts = 100)")
	defer f.exec("DROP CONSUMER packers")
	c := f.client()
	var handled atomic.Int64
	var working sync.WaitGroup
	consuming, stop := context.WithCancel(f.ctx)
	defer stop()
	kill := sync.OnceValue(func() error { return cluster.Kill(cluster.Nodes()[0]) })
	t.Cleanup(func() { f.ok(cluster.Restart(cluster.Nodes()[0])) })
	working.Go(func() { f.workInOrder(c, "packers", publishers*each) })
	working.Go(func() {
		opts := client.ConsumeOptions{Lease: long, CreateOn: f.stream}
		err := c.Consume(consuming, f.stream, opts, func(_ context.Context, e client.Entry) error {
			if e.Entry > handled.Load()+1 {
				return fmt.Errorf("entry %d follows entry %d", e.Entry, handled.Load())
			}
			handled.Store(max(handled.Load(), e.Entry))
			if e.Entry == publishers*each {
				stop()
			}
			return kill()
		})
		if !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
	})
	told := make([][]string, publishers)
	for i := range publishers {
		working.Go(func() {
			cart := string(rune('a' + i/2))
			for version := int64(1); len(told[i]) < each; version++ {
				name := fmt.Sprint(i, "/", len(told[i]))
				_, err := c.Publish(f.ctx, f.stream, item(cart, name, version))
				if conflict, ok := errors.AsType[*client.ConflictError](err); ok {
					version = conflict.Current
					continue
				}
				if err != nil {
					t.Error(err)
					stop()
					return
				}
				told[i] = append(told[i], fmt.Sprint(cart, version, " ", name))
			}
		})
	}
	working.Wait()
	got, want := slices.Sorted(slices.Values(f.items())), slices.Sorted(slices.Values(slices.Concat(told...)))
	if !slices.Equal(got, want) {
		t.Errorf("the stream has %q, and the publishers were told %q", got, want)
	}
}

// BenchmarkPublish appends 100 bytes from each of 256 goroutines for each processor.
func BenchmarkPublish(b *testing.B) {
	f := newFixture(b)
	f.exec("DROP STREAM %s", "CREATE STREAM %s WITH (writers = 'any')")
	c, event := f.client(), client.Event{Data: make([]byte, 100)}
	f.publish(c, event)
	b.SetParallelism(256)
	b.ResetTimer()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			if _, err := c.Publish(f.ctx, f.stream, event); err != nil {
				b.Error(err)
			}
		}
	})
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "events/s")
}
