package sqltests_test

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/sqltests/installed"
)

const feedColumns = "entry_id bigint PRIMARY KEY, term bigint, appended_at timestamptz, data bytea"

// appendFeed appends entries of 100 bytes to the stream feed.
func appendFeed(b *testing.B, conn *pgx.Conn, n int) {
	for ; n > 0; n -= 10_000 {
		mustExec(b, conn, fmt.Sprintf(
			"INSERT INTO feed (data) SELECT convert_to(lpad(n::text, 100), 'UTF8') FROM generate_series(1, %d) n", min(n, 10_000)))
	}
}

// awaitFeed waits until the table feed has an entry, and returns its last one.
func awaitFeed(b *testing.B, pg *pgx.Conn, id int) (last int) {
	for last < id {
		if err := pg.QueryRow(b.Context(), "SELECT (SELECT coalesce(max(entry_id), 0) FROM feed) FROM pg_sleep(0.01)").Scan(&last); err != nil {
			b.Fatal(err)
		}
	}
	return last
}

// BenchmarkSubscriptionApply lets one PostgreSQL catch up with a backlog of -rows, in turns from three nodes and from a
// PostgreSQL that has committed each row by itself.
func BenchmarkSubscriptionApply(b *testing.B) {
	c, publisher := cluster(b, 3), postgres(b, installed.Supported(), "wal_level=logical", "max_wal_size=8GB")
	walle, table := connect(b, c.DSN(1)), connect(b, publisher.DSN())
	pg := connect(b, postgres(b, installed.Supported(), subscriberSettings...).DSN())
	mustExec(b, walle, "CREATE STREAM feed", "CLAIM STREAM feed")
	appendFeed(b, walle, *benchRows)
	mustExec(b, table, "CREATE TABLE feed ("+feedColumns+")", "CREATE PUBLICATION feed FOR TABLE feed",
		"SELECT pg_create_logical_replication_slot('start', 'pgoutput')", "SET synchronous_commit = off",
		fmt.Sprintf(`DO $$ BEGIN FOR n IN 1..%d LOOP
			INSERT INTO feed VALUES (n, 1, now(), convert_to(lpad(n::text, 100), 'UTF8')); COMMIT; END LOOP; END $$`, *benchRows))
	rates := map[string][]float64{}
	for b.Loop() {
		mustExec(b, walle, "SELECT pg_create_logical_replication_slot('feed', 'pgoutput')")
		mustExec(b, table, "SELECT pg_copy_logical_replication_slot('start', 'feed')")
		for name, dsn := range map[string]string{"walle": c.DSN(2), "postgresql": publisher.DSN()} {
			mustExec(b, pg, "CREATE TABLE feed ("+feedColumns+")",
				"CREATE SUBSCRIPTION feed CONNECTION '"+dsn+"' PUBLICATION feed WITH (create_slot = false, copy_data = false)")
			first, began := awaitFeed(b, pg, 1), time.Now()
			rates[name] = append(rates[name], float64(awaitFeed(b, pg, *benchRows)-first)/time.Since(began).Seconds())
			mustExec(b, pg, "DROP SUBSCRIPTION feed", "DROP TABLE feed")
		}
	}
	for name, list := range rates {
		b.ReportMetric(quantile(list, 0.5), name+"-rows/s")
	}
}

// BenchmarkSubscriptionDelay measures the time from the start of an append, which is before its commit, to the insert of
// its row by a subscriber that is connected to another node.
func BenchmarkSubscriptionDelay(b *testing.B) {
	c := cluster(b, 3)
	walle, pg := connect(b, c.DSN(1)), connect(b, postgres(b, installed.Supported(), subscriberSettings...).DSN())
	mustExec(b, walle, "CREATE STREAM feed", "CLAIM STREAM feed")
	mustExec(b, pg, "CREATE TABLE feed ("+feedColumns+", arrived_at timestamptz DEFAULT clock_timestamp())",
		"CREATE SUBSCRIPTION feed CONNECTION '"+c.DSN(2)+"' PUBLICATION feed WITH (copy_data = false)")
	appendFeed(b, walle, 1)
	last := awaitFeed(b, pg, 1)
	for b.Loop() {
		appendFeed(b, walle, 1)
		last = awaitFeed(b, pg, last+1)
	}
	var delays []float64
	if err := pg.QueryRow(b.Context(), `SELECT array_agg(extract(epoch FROM arrived_at - appended_at)::float8 * 1000)
		FROM feed WHERE entry_id > 1`).Scan(&delays); err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(quantile(delays, 0.5), "p50-ms")
	b.ReportMetric(quantile(delays, 0.99), "p99-ms")
}

// BenchmarkSubscriptionStalled measures lone appends in turns without subscribers, and with 50 that do not read their
// backlog of -rows. It also reports what each of those adds to the memory of their node.
func BenchmarkSubscriptionStalled(b *testing.B) {
	const subscribers = 50
	c := cluster(b, 3)
	walle := connect(b, c.DSN(1))
	mustExec(b, walle, "CREATE STREAM feed", "CLAIM STREAM feed")
	appendFeed(b, walle, *benchRows)
	times := map[string][]time.Duration{}
	measure := func(name string) {
		for range 500 {
			began := time.Now()
			appendFeed(b, walle, 1)
			times[name] = append(times[name], time.Since(began))
		}
	}
	var grown int64
	for round := 0; b.Loop(); round++ {
		measure("alone")
		before := resident(b, c.PID(1))
		var stalled []*replica
		for i := range subscribers {
			r, slot := newReplica(b, c.DSN(1)), "s"+strconv.Itoa(round*subscribers+i)
			r.create(slot, false)
			r.must(r.start(slot, "feed", 0))
			stalled = append(stalled, r)
		}
		for sent, was := "", "none"; sent != was; { // until the sockets are full
			was = sent
			if err := walle.QueryRow(b.Context(),
				"SELECT sum(sent_lsn - '0/0')::text FROM pg_stat_replication, pg_sleep(0.3)").Scan(&sent); err != nil {
				b.Fatal(err)
			}
		}
		grown = max(grown, resident(b, c.PID(1))-before)
		measure("stalled")
		for _, r := range stalled {
			r.must(r.conn.Conn().Close())
		}
	}
	for name, list := range times {
		b.ReportMetric(float64(quantile(list, 0.5).Microseconds()), name+"-p50-µs")
	}
	b.ReportMetric(float64(grown)/subscribers/1024, "KiB/subscriber")
}
