package events

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/nemesis/campaign"
	"github.com/walle-log/walle/tools/rig"
	"github.com/walle-log/walle/tools/rig/pgrig"
)

// MaxSubscriptions is the greatest number of subscriptions that the subscribing PostgreSQL's settings allow. During its
// initial sync, each subscription needs two workers and two replication origins.
const MaxSubscriptions = 24

// Subscribe is a workload in which PostgreSQL subscribes to a feed, in each of several databases, and must get every
// entry exactly once. Each subscription is created just before a fault, so that the fault hits the hand-over from
// PostgreSQL's table sync worker to its apply worker. Once all subscriptions exist, retention instead trims everything
// that the replication slots allow before each fault.
type Subscribe struct {
	Feed
	Subscriptions int

	subscriber *pgrig.Server
	provoking  sync.Mutex // guards created
	created    int
}

func subscription(i int) string { return fmt.Sprint("sub", i) }

func (w *Subscribe) database(i int) string { return w.subscriber.Database(subscription(i)) }

// Prepare starts the subscriber, and creates its tables. The tables have no key, so that a duplicate row is stored and
// the check finds it.
func (w *Subscribe) Prepare(ctx context.Context, r *campaign.Run) error {
	if err := errors.Join(w.Feed.Prepare(ctx, r), w.startSubscriber(ctx)); err != nil {
		return err
	}
	tables := []string{"CREATE TABLE " + w.Stream + " (entry_id bigint, term bigint, appended_at timestamptz, n bigint, note text, arrival bigserial)"}
	if r.Plant(errIncomplete.Error()) { // the planted fault makes an entry arrive twice
		tables = append(tables, fmt.Sprintf("INSERT INTO %s (entry_id, n, note) VALUES (1, 7, 'entry 1')", w.Stream))
	}
	for i := range w.Subscriptions {
		create := rig.Exec("CREATE DATABASE " + subscription(i) + " STRATEGY file_copy")
		if err := errors.Join(r.Site.Await(ctx, w.subscriber.DSN(), create), r.Site.Do(ctx, w.database(i), rig.Exec(tables...))); err != nil {
			return err
		}
	}
	return nil
}

func (w *Subscribe) startSubscriber(ctx context.Context) error {
	pg, err := pgrig.New(w.run.Site.Path("subscriber"), installed.Supported())
	if err != nil {
		return err
	}
	settings := []string{"max_logical_replication_workers=50", "max_worker_processes=60", "max_replication_slots=50",
		"wal_retrieve_retry_interval=200ms", "dynamic_shared_memory_type=mmap",
		"fsync=off", "autovacuum=off", "max_wal_size=128MB", "full_page_writes=off"} // so that it recovers quickly
	if known, _ := pg.Run(ctx, "postgres", "--describe-config"); strings.Contains(known, "max_active_replication_origins") {
		settings = append(settings, "max_active_replication_origins=50")
	}
	return w.run.StartService(&campaign.Service{
		Name: "subscriber", Instances: 1,
		Install: func(s *rig.Server) (err error) {
			w.subscriber, err = pg.Init(ctx, s.Name, s.Host.Addr(0), settings...)
			return err
		},
		Command: func(*rig.Server) *exec.Cmd { return w.subscriber.Command() },
		// PostgreSQL refuses to start until the children of its previous process are gone.
		Excused: func(code int) bool { return code == 1 },
	})
}

// Provoke creates the next subscription, or else makes retention trim. While other faults are in effect, both may
// fail.
func (w *Subscribe) Provoke(ctx context.Context) {
	if !w.provoking.TryLock() {
		return
	}
	defer w.provoking.Unlock()
	step := w.retain
	if w.created < w.Subscriptions {
		step = w.subscribe
	}
	if rig.Retry(ctx, patience, step) == nil {
		backoff.Sleep(ctx, rand.N(150*time.Millisecond)) // about as long as the hand-over takes
	}
}

// subscribe creates the next subscription. An earlier try may have created it, or only its slot, or still be running.
func (w *Subscribe) subscribe(ctx context.Context) error {
	name, site, walle := subscription(w.created), w.run.Site, w.run.Cluster.URL()
	var exists bool
	err := site.Do(ctx, w.database(w.created), rig.Exec("SELECT pg_advisory_lock(1)"),
		rig.Scan("SELECT count(*) > 0 FROM pg_subscription WHERE subname = '"+name+"'", &exists),
		func(ctx context.Context, conn *pgx.Conn) error {
			if exists {
				return nil
			}
			// Each try uses its own slot, so that a late DROP of a failed try cannot remove the next try's slot.
			slot := fmt.Sprint(name, "_", w.run.Count("tries to subscribe", 1))
			_, err := conn.Exec(ctx, fmt.Sprintf("CREATE SUBSCRIPTION %s CONNECTION '%s' PUBLICATION %s WITH (binary = %t, slot_name = %s)",
				name, walle, w.Stream, w.created%2 == 1, slot))
			return err
		})
	if err == nil {
		w.run.Say("%s is created", name)
		w.created++
	}
	return err
}

// retain changes the option retention, which makes the nodes trim all entries that no slot holds. It fails until every
// subscription has received an entry, because before that its slot may not hold the entries yet.
func (w *Subscribe) retain(ctx context.Context) error {
	for i := range w.Subscriptions {
		if err := w.run.Site.Do(ctx, w.database(i), rig.Holds("SELECT EXISTS (SELECT FROM "+w.Stream+" WHERE term > 0)")); err != nil {
			return err
		}
	}
	var used []string
	if err := w.run.Site.Do(ctx, w.subscriber.DSN(), rig.Scan("SELECT array_agg(subslotname::text) FROM pg_subscription", &used)); err != nil {
		return err
	}
	return w.run.Site.Do(ctx, w.run.Cluster.URL(), func(ctx context.Context, conn *pgx.Conn) error {
		// Drop the slots that failed attempts to subscribe have left behind.
		drops, err := rig.Texts(ctx, conn, "SELECT 'DROP CONSUMER IF EXISTS ' || name FROM walle.consumers "+
			"WHERE stream = $1 AND name LIKE 'sub%' AND name <> ALL ($2)", w.Stream, used)
		return errors.Join(err, rig.Exec(drops...)(ctx, conn))
	}, rig.Exec(fmt.Sprintf("ALTER STREAM %s SET (retention = '%dms')", w.Stream, 1+rand.N(100))))
}

// Recover creates the remaining subscriptions, in case the run had fewer faults than subscriptions. Then it waits
// until retention has trimmed the stream.
func (w *Subscribe) Recover(ctx context.Context) error {
	o := w.run.Operator(ctx)
	for w.created < w.Subscriptions {
		if err := o.Insist("subscribe", func() error { return w.subscribe(ctx) }); err != nil {
			return err
		}
	}
	return o.Anywhere("retention trims", func(ctx context.Context, _ *pgx.Conn) error { return w.retain(ctx) },
		rig.Holds("SELECT first_entry_id > 1 FROM walle.streams WHERE name = '"+w.Stream+"'"))
}

// Judge waits until each subscription has come to the end, drops it, and compares its table with the stream.
func (w *Subscribe) Judge(ctx context.Context) error {
	if err := w.settle(ctx); err != nil {
		return err
	}
	o, slots := w.run.Operator(ctx), "SELECT name || ' is at entry ' || entry_id FROM walle.consumers WHERE stream = '"+w.Stream+"'"
	if err := o.Anywhere("the slots reach the end", rig.NoRows(fmt.Sprint(slots, " AND name LIKE 'sub%' AND entry_id <> ", w.tail.Load()))); err != nil {
		return err
	}
	for i := range w.Subscriptions {
		err := w.run.Site.Await(ctx, w.database(i), rig.NoRows("SELECT 'it is not ready' FROM pg_subscription_rel WHERE srsubstate <> 'r'"),
			rig.Exec("DROP SUBSCRIPTION IF EXISTS "+subscription(i)), w.whole(1, "arrival"))
		if err != nil {
			return fmt.Errorf("subscription %s: %w", subscription(i), err)
		}
	}
	w.run.Say("each of %d tables has all %d entries, once and in order", w.Subscriptions, w.tail.Load())
	return o.Anywhere("no slot is left behind", rig.NoRows(slots))
}
