package sqltests_test

import (
	"bytes"
	"cmp"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/sqltests/installed"
)

var (
	benchKeys    = flag.Int("keys", 1_000_000, "how many different keys the benchmarks of columns have")
	benchEntries = flag.String("entries", "1000000,10000000", "the sizes at which the benchmarks of keys and indexes measure")
)

// orderColumns are the five columns of the benchmarks. A row has about 100 bytes.
const orderColumns = "(customer text NOT NULL, quantity int, amount numeric(10,2), ordered_at timestamptz, doc jsonb)"

// orders returns rows for COPY's text format. Any run of as many rows as there are keys has each key once.
func orders(from, to int) []byte {
	states, start := []string{"open", "paid", "sent", "lost"}, time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	var text []byte
	for i := from; i < to; i++ {
		at := start.Add(time.Duration(i) * time.Second).Format("2006-01-02 15:04:05+00")
		text = fmt.Appendf(text, "%s\t%d\t%d.%02d\t%s\t{\"state\":%q,\"item\":%d,\"note\":\"leave at the door\"}\n",
			customer(i), 1+i%9, i*31%1000, i%100, at, states[i%4], i*17%100_000)
	}
	return text
}

func customer(row int) string { return fmt.Sprintf("customer-%07d", row*7919%*benchKeys) }

func copyFrom(b *testing.B, conn *pgx.Conn, sql string, input []byte) {
	if _, err := conn.PgConn().CopyFrom(b.Context(), bytes.NewReader(input), sql); err != nil {
		b.Fatal(err)
	}
}

func copyOrders(b *testing.B, conn *pgx.Conn, from, to int) {
	for step := 100_000; from < to; from += step {
		copyFrom(b, conn, "COPY s FROM STDIN", orders(from, min(from+step, to)))
	}
}

// writeTarget is a stream or a table that BenchmarkColumnsWrite appends to.
type writeTarget struct {
	name, table string
	conn        *pgx.Conn
	source      string // the query for its rows, from stream sample
}

// BenchmarkColumnsWrite appends rows of five columns to three nodes, with and without a key. It compares the rates with
// that of plain entries of the same size, and with a PostgreSQL that waits for one of two standbys. core-ns is what the
// nodes spend on a row, including their work in the background, such as the index.
//
//	go test ./sqltests -run xxx -bench ColumnsWrite -benchtime 5x -args -rows 500000
func BenchmarkColumnsWrite(b *testing.B) {
	c := cluster(b, 3)
	walle, postgres := connect(b, c.DSN(1)), replicatedPostgres(b)
	var nodes []*benchServer
	for n := 1; n <= 3; n++ {
		nodes = append(nodes, &benchServer{name: "walle", conn: walle, pid: c.PID(n)})
	}
	mustExec(b, walle, "CREATE STREAM sample "+orderColumns, "CREATE STREAM plain", "CREATE STREAM s "+orderColumns,
		"CREATE STREAM keyed "+orderColumns+" WITH (key = 'customer')",
		"CLAIM STREAM sample", "CLAIM STREAM plain", "CLAIM STREAM s", "CLAIM STREAM keyed")
	mustExec(b, postgres, "CREATE TABLE s "+orderColumns, "CREATE TABLE keyed "+orderColumns,
		"CREATE INDEX ON keyed (customer)")
	copyFrom(b, walle, "COPY sample FROM STDIN", orders(0, *benchRows))
	const values = "SELECT customer, quantity, amount, ordered_at, doc FROM sample"
	const text = `SELECT left(translate(concat(customer, quantity, amount, ordered_at, doc), '",', '__'),
		(SELECT avg(length(data))::int FROM walle.backup('sample', 1, 2) WHERE entry_id > 0)) FROM sample`
	targets := []writeTarget{
		{"bytes", "plain", walle, text}, {"columns", "s", walle, values}, {"key", "keyed", walle, values},
		{"postgresql", "s", postgres, values}, {"postgresql-key", "keyed", postgres, values},
	}
	for _, format := range []string{"binary", "text", "csv"} {
		b.Run("copy "+format, func(b *testing.B) {
			compareWrites(b, nodes, targets, func(t writeTarget) func() int { return t.copier(b, walle, format) })
		})
	}
	for _, depth := range []int{1, 100} {
		b.Run(fmt.Sprintf("insert %d in flight", depth), func(b *testing.B) {
			compareWrites(b, nodes, targets, func(t writeTarget) func() int { return t.inserter(b, walle, depth) })
		})
	}
}

// compareWrites lets the targets take turns. The first is the standard for the others. prepare returns a function that
// appends some rows, and returns their number.
func compareWrites(b *testing.B, nodes []*benchServer, targets []writeTarget, prepare func(writeTarget) func() int) {
	settled := func() (spent time.Duration) {
		for _, n := range nodes {
			n.settle(b)
			spent += n.processor(b)
		}
		return spent
	}
	var writers []func() int
	for _, t := range targets {
		writers = append(writers, prepare(t))
	}
	rates, costs := make([][]float64, len(targets)), make([][]float64, len(targets))
	for before := settled(); b.Loop(); {
		for i, write := range writers {
			began := time.Now()
			rows := float64(write())
			rates[i] = append(rates[i], rows/time.Since(began).Seconds())
			after := settled()
			costs[i], before = append(costs[i], float64(after-before)/rows), after
		}
	}
	b.ReportMetric(0, "ns/op")
	for i, t := range targets {
		b.ReportMetric(quantile(rates[i], 0.5), t.name+"-rows/s")
		if t.conn == targets[0].conn {
			b.ReportMetric(quantile(costs[i], 0.5), t.name+"-core-ns")
			b.ReportMetric(100*quantile(rates[i], 0.5)/quantile(rates[0], 0.5), t.name+"-%")
		}
	}
}

func quantile[T cmp.Ordered](values []T, q float64) T {
	slices.Sort(values)
	return values[int(q*float64(len(values)))]
}

func (t writeTarget) copier(b *testing.B, sample *pgx.Conn, format string) func() int {
	var input bytes.Buffer
	export := "COPY (" + t.source + ") TO STDOUT (FORMAT " + format + ")"
	if _, err := sample.PgConn().CopyTo(b.Context(), &input, export); err != nil {
		b.Fatal(err)
	}
	return func() int {
		copyFrom(b, t.conn, "COPY "+t.table+" FROM STDIN (FORMAT "+format+")", input.Bytes())
		return *benchRows
	}
}

// inserter appends each row in a transaction of its own, with depth of them in flight.
func (t writeTarget) inserter(b *testing.B, sample *pgx.Conn, depth int) func() int {
	inBinary := []int16{pgx.BinaryFormatCode}
	query := fmt.Sprintf("%s LIMIT %d", t.source, 500+100*depth)
	input := sample.PgConn().ExecParams(b.Context(), query, nil, nil, nil, inBinary).Read()
	if input.Err != nil {
		b.Fatal(input.Err)
	}
	parameters := []string{"$1", "$2", "$3", "$4", "$5"}[:len(input.Rows[0])]
	insert := "INSERT INTO " + t.table + " VALUES (" + strings.Join(parameters, ", ") + ")"
	name := fmt.Sprint(t.name, rand.Uint64())
	if _, err := t.conn.PgConn().Prepare(b.Context(), name, insert, nil); err != nil {
		b.Fatal(err)
	}
	return func() int {
		for rows := range slices.Chunk(input.Rows, depth) {
			pipeline := t.conn.PgConn().StartPipeline(b.Context())
			for _, row := range rows {
				pipeline.SendQueryPrepared(name, row, inBinary, nil)
				pipeline.SendPipelineSync()
			}
			if err := errors.Join(pipeline.Flush(), pipeline.Close()); err != nil {
				b.Fatal(err)
			}
		}
		return len(input.Rows)
	}
}

// orderServers returns one node and a PostgreSQL without parallel workers, each with an empty s that has a key.
func orderServers(b *testing.B) (walle, postgresql *benchServer) {
	c, o := cluster(b, 1), postgres(b, installed.Supported(), "shared_buffers=512MB", "max_wal_size=4GB")
	walle = &benchServer{name: "walle", conn: connect(b, c.DSN(1)), pid: c.PID(1)}
	postgresql = &benchServer{name: "postgresql", conn: connect(b, o.DSN())}
	if err := postgresql.conn.QueryRow(b.Context(), "SELECT pg_backend_pid()").Scan(&postgresql.pid); err != nil {
		b.Fatal(err)
	}
	mustExec(b, walle.conn, "CREATE STREAM s "+orderColumns+" WITH (key = 'customer')", "CLAIM STREAM s")
	mustExec(b, postgresql.conn, "SET max_parallel_workers_per_gather = 0", "CREATE TABLE s "+orderColumns)
	return walle, postgresql
}

// growOrders adds rows to both servers, and waits until they have indexed them. PostgreSQL is faster at making an index
// anew than at adding to it.
func growOrders(b *testing.B, walle, postgres *benchServer, from, to int) {
	mustExec(b, postgres.conn, "DROP INDEX IF EXISTS s_key")
	copyOrders(b, postgres.conn, from, to)
	mustExec(b, postgres.conn, "CREATE INDEX s_key ON s (customer)", "VACUUM ANALYZE s", "CHECKPOINT")
	copyOrders(b, walle.conn, from, to)
	mustExec(b, walle.conn, "SELECT pg_sleep(2)") // the index is built in the background, and not at once
	walle.settle(b)
}

var columnScans = []struct{ name, sql string }{
	{"filter integer", "SELECT count(*) FROM s WHERE quantity = 3"},
	{"filter numeric", "SELECT count(*) FROM s WHERE amount > 990"},
	{"filter text", "SELECT count(*) FROM s WHERE customer LIKE '%777'"},
	{"filter time", "SELECT count(*) FROM s WHERE ordered_at < '2026-01-02'"},
	{"filter jsonb", "SELECT count(*) FROM s WHERE doc ->> 'state' = 'paid'"},
	{"sum integer", "SELECT sum(quantity) FROM s"},
	{"sum numeric", "SELECT sum(amount) FROM s"},
	{"max time", "SELECT max(ordered_at) FROM s"},
	{"group integer", "SELECT quantity, count(*) FROM s GROUP BY 1"},
}

// BenchmarkColumnsScan is BenchmarkQuery for a filter or an aggregate over one of five columns.
//
//	go test ./sqltests -run xxx -bench ColumnsScan -benchtime 10x -args -rows 1000000
func BenchmarkColumnsScan(b *testing.B) {
	walle, postgres := orderServers(b)
	growOrders(b, walle, postgres, 0, *benchRows)
	for _, q := range columnScans {
		b.Run(q.name, func(b *testing.B) {
			ours, theirs := walle.simpleQuery(b, q.sql), postgres.simpleQuery(b, q.sql)
			ours("") // both then have the rows in memory
			theirs("")
			var here, there []time.Duration
			for b.Loop() {
				here, there = append(here, walle.cost(b, ours, 0, 1)), append(there, postgres.cost(b, theirs, 0, 1))
			}
			reportBeside(b, "core-µs", mean(here), mean(there))
		})
	}
}

// BenchmarkKeyLookup looks up random keys in a stream that grows, while the number of keys stays. "all" reads every row
// of a key, and so ten times as many from a stream of ten times the size. To see whether the node's memory depends on
// the number of keys, run it again with another -keys.
//
//	go test ./sqltests -run xxx -bench KeyLookup -benchtime 20x -timeout 1h -args -entries 1000000,10000000 -keys 1000000
func BenchmarkKeyLookup(b *testing.B) {
	walle, postgres := orderServers(b)
	rows := 0
	for size := range strings.SplitSeq(*benchEntries, ",") {
		entries, err := strconv.Atoi(size)
		if err != nil || entries <= rows {
			b.Fatalf("-entries: %q is not a greater number", size)
		}
		growOrders(b, walle, postgres, rows, entries)
		rows = entries
		compare := func(name, ours, theirs string) {
			b.Run(size+"/"+name, func(b *testing.B) {
				var here, there []time.Duration
				for b.Loop() {
					here = append(here, lookUpKeys(b, walle.conn, ours, rows)...)
					there = append(there, lookUpKeys(b, postgres.conn, theirs, rows)...)
				}
				reportBeside(b, "p50-µs", quantile(here, 0.5), quantile(there, 0.5))
				reportBeside(b, "p99-µs", quantile(here, 0.99), quantile(there, 0.99))
				b.ReportMetric(float64(resident(b, walle.pid))/(1<<20), "resident-MiB")
			})
		}
		const all = "SELECT * FROM s WHERE customer = $1"
		compare("latest", all+" ORDER BY entry_id DESC LIMIT 1", all+" ORDER BY ordered_at DESC LIMIT 1")
		compare("all", all, all)
	}
}

// lookUpKeys returns the times of one turn.
func lookUpKeys(b *testing.B, conn *pgx.Conn, sql string, rows int) (times []time.Duration) {
	for range 200 {
		key, began := customer(rand.IntN(rows)), time.Now()
		if tag, err := conn.Exec(b.Context(), sql, key); err != nil || tag.RowsAffected() == 0 {
			b.Fatalf("%s for %s: %s, %v", sql, key, tag, err)
		}
		times = append(times, time.Since(began))
	}
	return times
}
