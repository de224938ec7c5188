package sqltests_test

import (
	"crypto/rand"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/sqltests/installed"
)

// BenchmarkLoneAppend appends one entry of 1 KiB at a time to three nodes, and to a PostgreSQL that waits for one of
// two standbys. They take short turns, since the speed of a shared machine changes within seconds.
//
//	go test ./sqltests -run xxx -bench LoneAppend -benchtime 30s
func BenchmarkLoneAppend(b *testing.B) {
	walle, postgres := connect(b, cluster(b, 3).DSN(1)), replicatedPostgres(b)
	mustExec(b, walle, "CREATE STREAM s", "CLAIM STREAM s")
	mustExec(b, postgres, "CREATE TABLE s (entry_id bigserial PRIMARY KEY, data bytea NOT NULL)")
	var here, there []time.Duration
	for b.Loop() {
		here = append(here, loneAppends(b, walle)...)
		there = append(there, loneAppends(b, postgres)...)
	}
	slices.Sort(here)
	slices.Sort(there)
	p50, p99 := len(here)/2, len(here)*99/100
	reportBeside(b, "p50-µs", here[p50], there[p50])
	reportBeside(b, "p99-µs", here[p99], there[p99])
}

// replicatedPostgres returns a session whose commits are on disk at two of three servers.
func replicatedPostgres(b *testing.B) *pgx.Conn {
	primary := postgres(b, installed.Supported(), "fsync=on", "synchronous_standby_names=ANY 1 (*)", "shared_buffers=512MB", "max_wal_size=4GB")
	for range 2 {
		standby, err := primary.StartStandby(b.Context())
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() {
			if err := standby.Close(); err != nil {
				b.Error(err)
			}
		})
	}
	conn := connect(b, primary.DSN())
	const count = "SELECT count(*) FROM pg_stat_replication, pg_sleep(0.1) WHERE sync_state = 'quorum'"
	for standbys := 0; standbys < 2; {
		if err := conn.QueryRow(b.Context(), count).Scan(&standbys); err != nil {
			b.Fatal(err)
		}
	}
	return conn
}

// The appends of a turn. The times of the first ones do not count: the servers have been idle.
const coldAppends, countedAppends = 10, 100

// loneAppends returns the times of the appends of one turn.
func loneAppends(b *testing.B, conn *pgx.Conn) (times []time.Duration) {
	data := make([]byte, 1024)
	for range coldAppends + countedAppends {
		rand.Read(data)
		began := time.Now()
		if _, err := conn.Exec(b.Context(), "INSERT INTO s (data) VALUES ($1)", data); err != nil {
			b.Fatal(err)
		}
		times = append(times, time.Since(began))
	}
	return times[coldAppends:]
}
