package pgfront_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/pgfront"
)

// logLines is a log from which a test receives each line.
type logLines chan string

func (l logLines) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

// The log must name the statements and appends that are slow, no others, and none of their values.
func TestSlowLog(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		lines := make(logLines, 100)
		conn := serve(t, 1, func(c *pgfront.Config) { c.Logger = slog.New(slog.NewTextHandler(lines, nil)) }).connect(0)
		exec(t, conn, "CREATE STREAM s", "CLAIM STREAM s", "SELECT pg_sleep(9)", "SET log_min_duration_statement = '2s'",
			"SELECT pg_sleep(1)", "SELECT pg_sleep(3), 'secret'", "SET log_min_duration_statement = 0", "INSERT INTO s VALUES ('secret')")
		for _, want := range []string{"duration=3s rows=1", "SET log_min", `"INSERT INTO s VALUES ($1)"`, "stream=s entries=1 bytes=6"} {
			if line := <-lines; !strings.Contains(line, want) || !strings.Contains(line, "role=app") || strings.Contains(line, "secret") {
				t.Errorf("got %s, want %s", line, want)
			}
		}
	})
}

// A role's usage must add up over all nodes. A follower's wait is no time spent, and a portal is one call however it is fetched.
func TestUsage(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 3)
		writer, reader := s.connect(0), s.connect(1)
		exec(t, writer, "CREATE STREAM s WITH (writers = 'any')", "INSERT INTO s VALUES ('12345'), ('678')", "SELECT pg_sleep(100)")
		exec(t, reader, "SELECT data FROM s", "SELECT pg_sleep(100)", "SET statement_timeout = '100s'")
		_, err := reader.Exec(t.Context(), "TAIL STREAM s")
		wantError(t, "a tail", err, "57014")
		eventually(t, s.connect(2), "2 8 8", "SELECT concat_ws(' ', round(statement_ms / 1e5), appended_bytes, read_bytes) FROM walle.roles")

		front := reader.PgConn().Frontend()
		front.Send(&pgproto3.Parse{Query: "SELECT generate_series(1, 9)"})
		front.Send(&pgproto3.Bind{})
		front.Send(&pgproto3.Execute{MaxRows: 2})
		front.Send(&pgproto3.Execute{MaxRows: 2})
		front.Send(&pgproto3.Sync{})
		if err := front.Flush(); err != nil {
			t.Fatal(err)
		}
		eventually(t, writer, "1 4", "SELECT calls || ' ' || rows FROM walle.cluster_statements WHERE query LIKE '%series%'")
	})
}

// A read that waits counts with the rest of its time.
func TestUsageOfWaitingRead(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		conn := serve(t, 1).connect(0)
		exec(t, conn, "CREATE STREAM s", "SELECT pg_sleep(3) FROM walle.read('s', wait => '20s')")
		eventually(t, conn, "3", "SELECT round(total_exec_time / 1000)::text FROM pg_stat_statements WHERE query LIKE '%walle.read%'")
	})
}

// INSERTs count with their outcomes, also if they have run ahead of them.
func TestUsageOfOverlappedInserts(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		conn := serveVersion(t, 1, state.VersionNewest).connect(0)
		const skips, fails = "INSERT INTO s VALUES (1) ON CONFLICT DO NOTHING;", "INSERT INTO s VALUES (1);"
		exec(t, conn, "CREATE STREAM s (k int PRIMARY KEY) WITH (writers = 'any')", "BEGIN;"+skips+skips+"COMMIT", skips)
		refused(t, conn, "BEGIN;"+fails+"COMMIT", "23505")
		exec(t, conn, "ROLLBACK")
		eventually(t, conn, "1 0 1, 3 1 0", `SELECT string_agg(concat_ws(' ', calls, rows, errors), ', ' ORDER BY calls)
			FROM pg_stat_statements WHERE query LIKE 'INSERT%'`)
	})
}

// A CLAIM counts with its time, but a standby's wait in line does not.
func TestUsageOfClaims(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 1)
		exec(t, s.connect(0), "CREATE STREAM s WITH (lease = '10s')", "CLAIM STREAM s")
		standby := s.connect(0)
		exec(t, standby, "SET lock_timeout = '100s'")
		refused(t, standby, "CLAIM STREAM s", "55P03")
		exec(t, standby, "CLAIM STREAM s FORCE") // it takes the rest of the lease
		eventually(t, standby, "2 f, 1 t", `SELECT string_agg(concat_ws(' ', calls, total_exec_time > 1000), ', ' ORDER BY query)
			FROM pg_stat_statements WHERE query LIKE 'CLAIM%'`)
	})
}
