package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/sqltests"
)

// maxSubscriptions fits the subscriber's settings: each needs two workers and two origins at first.
const maxSubscriptions = 24

type campaign struct {
	options
	cluster    *sqltests.Cluster
	subscriber *sqltests.Oracle
	walle      string // the founders, which also serve once they have no replica of the stream
	faults     int    // so far
}

func name(subscription int) string { return fmt.Sprint("s", subscription) }

// database is the DSN of a subscription's database.
func (c *campaign) database(subscription int) string {
	return strings.Replace(c.subscriber.DSN(), "/postgres?", "/"+name(subscription)+"?", 1)
}

func (c *campaign) run(ctx context.Context) error {
	if err := c.prepare(ctx); err != nil {
		return err
	}
	var tail int64
	stop := make(chan struct{})
	group, running := errgroup.WithContext(ctx)
	group.Go(func() (err error) {
		tail, err = appendUntil(running, c.walle, c.rate, c.entries, stop)
		return err
	})
	group.Go(func() error {
		defer close(stop)
		return c.disturb(running)
	})
	if err := group.Wait(); err != nil {
		return err
	}
	for i := range c.subscriptions {
		if err := c.check(ctx, i, tail); err != nil {
			return fmt.Errorf("subscription %s: %w", name(i), err)
		}
	}
	say("each of %d tables has all %d entries, once and in order", c.subscriptions, tail)
	return await(ctx, c.walle, "SELECT count(*) = 0 FROM walle.consumers") // no slot is left behind
}

// prepare creates the stream and the tables. These have no key, so that a doubled row is stored, and found.
func (c *campaign) prepare(ctx context.Context) error {
	c.walle = c.cluster.AnyDSN()
	version, err := ask[string](ctx, c.subscriber.DSN(), "SHOW server_version")
	say("the subscriber is PostgreSQL %s", version)
	origins, _ := ask[bool](ctx, c.subscriber.DSN(), "SELECT current_setting('max_active_replication_origins', true) > ''")
	if origins { // from PostgreSQL 18 on
		err = errors.Join(err, execute(ctx, c.subscriber.DSN(), "ALTER SYSTEM SET max_active_replication_origins = 50"),
			c.subscriber.Crash(ctx))
	}
	err = errors.Join(err, execute(ctx, c.walle, "CREATE STREAM events (n bigint, note text) WITH (lease = '2s')"),
		c.cluster.Act(ctx, 4, "join"))
	for i := 0; i < c.subscriptions && err == nil; i++ {
		err = errors.Join(
			execute(ctx, c.subscriber.DSN(), "CREATE DATABASE "+name(i)+" STRATEGY file_copy"),
			execute(ctx, c.database(i), `CREATE TABLE events (entry_id bigint, term bigint, appended_at timestamptz,
				n bigint, note text, arrival bigserial)`))
	}
	return err
}

// disturb creates the subscriptions, and brings the faults about.
func (c *campaign) disturb(ctx context.Context) error {
	for i := range c.subscriptions {
		if err := c.subscribe(ctx, i); err != nil {
			return err
		}
		backoff.Sleep(ctx, rand.N(150*time.Millisecond)) // about as long as the hand-over takes
		if err := c.fault(ctx); err != nil {
			return err
		}
	}
	// No slot holds the entries for a table whose worker has not started.
	for i := range c.subscriptions {
		if err := await(ctx, c.database(i), "SELECT EXISTS (SELECT FROM events)"); err != nil {
			return err
		}
	}
	for range kindsOfFaults {
		if err := errors.Join(c.retain(ctx), c.fault(ctx)); err != nil {
			return err
		}
	}
	return retry(ctx, func() error {
		first, err := ask[int64](ctx, c.walle, "SELECT first_entry_id FROM walle.streams WHERE name = 'events'")
		if err != nil || first <= 1 {
			return errors.Join(errors.New("retention has trimmed nothing"), err, c.retain(ctx))
		}
		say("retention has trimmed up to entry %d", first)
		return nil
	})
}

func (c *campaign) subscribe(ctx context.Context, i int) error {
	say("subscribe %s", name(i))
	return retry(ctx, func() error {
		err := execute(ctx, c.database(i), fmt.Sprintf(
			"CREATE SUBSCRIPTION %s CONNECTION '%s' PUBLICATION events WITH (binary = %t)", name(i), c.walle, i%2 == 1))
		if err != nil { // it may have created its slot all the same
			_ = execute(ctx, c.walle, "DROP CONSUMER IF EXISTS "+name(i))
		}
		return err
	})
}

// retain makes the nodes trim all entries that no slot holds. They do that whenever the option changes.
func (c *campaign) retain(ctx context.Context) error {
	return c.alter(ctx, fmt.Sprintf("retention = '%dms'", 1+rand.N(100)))
}

func (c *campaign) alter(ctx context.Context, option string) error {
	return retry(ctx, func() error { return execute(ctx, c.walle, "ALTER STREAM events SET ("+option+")") })
}

const kindsOfFaults = 6

// fault brings the next one about, and ends it.
func (c *campaign) fault(ctx context.Context) error {
	round, kind := c.faults/kindsOfFaults, c.faults%kindsOfFaults
	c.faults++
	switch kind {
	case 0:
		say("  kill the subscriber")
		return c.subscriber.Crash(ctx)
	case 2:
		members := []string{"{n2,n3,n4}", "{n1,n3,n4}", "{n1,n2,n4}", "{n1,n2,n3}"}[round%4]
		say("  move the stream to %s", members)
		return c.alter(ctx, "members = '"+members+"'")
	}
	node := max(kind-1, 1)
	say("  kill n%d", node)
	if err := c.cluster.Act(ctx, node, "kill"); err != nil {
		return err
	}
	backoff.Sleep(ctx, c.pause)
	return c.cluster.Act(ctx, node, "start")
}

// check waits until a subscription has come to the end, drops it, and compares its table with the stream.
func (c *campaign) check(ctx context.Context, i int, tail int64) error {
	err := await(ctx, c.walle, fmt.Sprintf("SELECT entry_id = %d FROM walle.consumers WHERE name = '%s'", tail, name(i)))
	if err == nil {
		err = await(ctx, c.database(i), "SELECT srsubstate = 'r' FROM pg_subscription_rel")
	}
	if err == nil {
		err = execute(ctx, c.database(i), "DROP SUBSCRIPTION "+name(i))
	}
	if err != nil {
		return err
	}
	return session(ctx, c.database(i), func(conn *pgx.Conn) error {
		var rows, wrong int64
		err := conn.QueryRow(ctx, `
			SELECT count(*), coalesce(min(place) FILTER (WHERE
				(entry_id, n, note) IS DISTINCT FROM (place, place * 7, 'entry ' || place)), 0)
			FROM (SELECT *, row_number() OVER (ORDER BY arrival) AS place FROM events) e`).Scan(&rows, &wrong)
		if err == nil && (rows != tail || wrong != 0) {
			err = fmt.Errorf("it has %d rows for %d entries; the first wrong one is number %d", rows, tail, wrong)
		}
		return err
	})
}
