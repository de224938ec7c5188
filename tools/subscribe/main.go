// Command subscribe checks that PostgreSQL gets every entry of a stream exactly once:
//
//	go run ./tools/subscribe -walle PROGRAM -subscriptions 20 -rate 10000
//
// It creates the subscriptions one after the other while entries are appended. Each is followed at once by a fault, so
// that the fault meets the hand-over between the subscriber's workers: kill -9 of the subscriber, kill -9 of each node,
// a change of the stream's members. Then the faults come once more while retention trims all that the slots let it.
// In the end each table must have got the entries from the first to the last, once and in order.
//
// The subscriber is the first PostgreSQL in PATH, or else Debian's.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"time"

	"github.com/walle-log/walle/sqltests"
	"github.com/walle-log/walle/sqltests/installed"
)

type options struct {
	program       string
	subscriptions int
	rate          int
	entries       int64
	pause         time.Duration
}

func main() {
	var o options
	flag.StringVar(&o.program, "walle", "", "the `program`")
	flag.IntVar(&o.subscriptions, "subscriptions", 20, "how many there are, each in a database of its own")
	flag.IntVar(&o.rate, "rate", 10000, "entries a second")
	flag.Int64Var(&o.entries, "entries", 1_000_000, "the most to append, since subscribers on a slow machine fall behind")
	flag.DurationVar(&o.pause, "pause", 500*time.Millisecond, "how long a node stays down, at least")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, o); err != nil {
		fmt.Fprintln(os.Stderr, "subscribe:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options) error {
	if o.program == "" || o.subscriptions < 1 || o.subscriptions > maxSubscriptions || o.rate < 1 || o.entries < 1 {
		return fmt.Errorf("give -walle, a positive -rate and -entries, and 1 to %d -subscriptions", maxSubscriptions)
	}
	subscriber, err := sqltests.StartOracle(ctx, installed.Supported(), "wal_retrieve_retry_interval=200ms",
		"max_logical_replication_workers=50", "max_worker_processes=60", "max_replication_slots=50", "autovacuum=off",
		"max_wal_size=128MB", "full_page_writes=off") // so that it recovers quickly
	if err != nil {
		return err
	}
	defer subscriber.Close()
	dir, err := os.MkdirTemp("", "walle-subscribe-")
	if err != nil {
		return err
	}
	cluster, err := sqltests.StartCluster(ctx, o.program, dir, 3)
	if err == nil {
		c := &campaign{options: o, cluster: cluster, subscriber: subscriber}
		err = errors.Join(c.run(ctx), cluster.Close())
	}
	if err != nil {
		log, _ := os.ReadFile(subscriber.Log())
		return errors.Join(err, fmt.Errorf("the logs and the nodes' data are in %s", dir),
			os.WriteFile(dir+"/subscriber.log", log, 0o600))
	}
	return os.RemoveAll(dir)
}

var began = time.Now()

func say(format string, args ...any) {
	fmt.Printf("%6.1fs  %s\n", time.Since(began).Seconds(), fmt.Sprintf(format, args...))
}
