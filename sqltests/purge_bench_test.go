package sqltests_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// So many streams share all files, so the drop of one makes a purge rewrite the entries of all.
const purgedStreams, purgedEntry, purgedBytes = 128, 32 << 10, 256 << 20

// BenchmarkPurge compares the latency of small appends beside a purge of three nodes, and beside a client that makes
// their disks write as many bytes in the same time. The two take turns.
//
//	go test ./sqltests -run xxx -bench Purge -benchtime 8x
func BenchmarkPurge(b *testing.B) {
	nodes := cluster(b, 3)
	small, bulk := connect(b, nodes.DSN(1)), connect(b, nodes.DSN(2))
	mustExec(b, small, "CREATE STREAM small WITH (lease = '1min')", "CLAIM STREAM small")
	var data string
	if err := small.QueryRow(b.Context(), "SHOW data_directory").Scan(&data); err != nil {
		b.Fatal(err)
	}
	var streams []string
	for i := range purgedStreams {
		streams = append(streams, fmt.Sprint("s", i))
		mustExec(b, bulk, "CREATE STREAM "+streams[i]+" WITH (writers = 'any')")
	}
	appendBulk(b, bulk, streams, purgedBytes, 0)

	var purging, writing []time.Duration
	var total int64
	for i := 0; b.Loop(); i++ {
		mustExec(b, bulk, "DROP STREAM "+streams[i], "DROP STREAM IF EXISTS plain", "CREATE STREAM plain WITH (writers = 'any')")
		began := time.Now()
		purging = append(purging, smallAppendsDuring(b, small, func() { mustExec(b, bulk, "VACUUM FULL") })...)
		took, written := time.Since(began), writtenSince(b, filepath.Join(data, "db"), began)
		// An appended byte is written twice.
		writing = append(writing, smallAppendsDuring(b, small, func() { appendBulk(b, bulk, []string{"plain"}, written/2, took) })...)
		total += written
	}
	p99 := func(times []time.Duration) float64 {
		slices.Sort(times)
		return times[len(times)*99/100].Seconds() * 1000
	}
	b.ReportMetric(float64(total>>20)/float64(b.N), "MiB/purge")
	b.ReportMetric(p99(purging), "purge-p99-ms")
	b.ReportMetric(p99(writing), "writer-p99-ms")
	b.ReportMetric(p99(purging)/p99(writing), "ratio")
}

// appendBulk appends bytes to some streams in turn, evenly over a time if the cluster is that fast.
func appendBulk(b *testing.B, conn *pgx.Conn, streams []string, bytes int64, over time.Duration) {
	const together = 4
	began, statements, entry := time.Now(), int(bytes/purgedEntry/together), make([]byte, purgedEntry)
	rand.Read(entry) // each is compressed by itself
	for i := range statements {
		<-time.After(over*time.Duration(i)/time.Duration(statements) - time.Since(began))
		if _, err := conn.Exec(b.Context(), "INSERT INTO "+streams[i%len(streams)]+" VALUES ($1), ($1), ($1), ($1)", entry); err != nil {
			b.Fatal(err)
		}
	}
}

// smallAppendsDuring returns the times of appends that follow each other after a millisecond.
func smallAppendsDuring(b *testing.B, conn *pgx.Conn, work func()) []time.Duration {
	working, stop := context.WithCancel(b.Context())
	result := make(chan []time.Duration, 1)
	go func() {
		var times []time.Duration
		for ; working.Err() == nil; <-time.After(time.Millisecond) {
			began := time.Now()
			if _, err := conn.Exec(b.Context(), "INSERT INTO small VALUES ($1)", make([]byte, 100)); err != nil {
				b.Error(err)
				break
			}
			times = append(times, time.Since(began))
		}
		result <- times
	}()
	work()
	stop()
	return <-result
}

// writtenSince adds up the sizes of the files that have changed since a time.
func writtenSince(b *testing.B, dir string, since time.Time) (bytes int64) {
	files, err := os.ReadDir(dir)
	if err != nil {
		b.Fatal(err)
	}
	for _, f := range files {
		if info, err := f.Info(); err == nil && info.ModTime().After(since) {
			bytes += info.Size()
		}
	}
	return bytes
}
