package pgfront_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
)

// isolate cuts a node off from all others, until heal.
func (s *served) isolate(node int) (heal func()) {
	id := s.nodes.Nodes[node].Peer.ID
	s.nodes.Lose(func(e replication.Envelope) bool { return e.From != e.To && (e.From == id || e.To == id) })
	return func() {
		s.nodes.Lose(func(replication.Envelope) bool { return false })
		time.Sleep(2 * time.Second)
	}
}

// wantRetriable demands 57P03, and returns how long the statement took by the clock of the bubble.
func wantRetriable(t *testing.T, conn *pgx.Conn, sql string) time.Duration {
	t.Helper()
	began := time.Now()
	_, err := conn.Exec(t.Context(), sql)
	wantError(t, sql, err, "57P03")
	exec(t, conn, "ROLLBACK")
	return time.Since(began)
}

// A default read without a majority must fail, and wait no longer for eight streams than for one. A recent one must answer.
func TestReadsOfCutOffNode(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 3)
		var selects []string
		conn := s.connect(0)
		exec(t, conn, "CREATE STREAM s (n int)", "CLAIM STREAM s", "INSERT INTO s VALUES (7)", "RELEASE STREAM s", "TABLE s")
		for i := range 8 {
			selects = append(selects, fmt.Sprint("SELECT n FROM s", i))
			exec(t, conn, fmt.Sprintf("CREATE STREAM s%d (n int)", i), selects[i])
		}
		heal := s.isolate(0)
		if one, all := wantRetriable(t, conn, "TABLE s"), wantRetriable(t, conn, strings.Join(selects, " UNION ")); all > 2*one {
			t.Errorf("one stream takes %v, and eight take %v", one, all)
		}
		for _, sql := range []string{
			"SELECT count(*) FROM s", "SELECT max(entry_id) FROM s", "COPY s TO STDOUT", "TABLE s LIMIT 0", "SELECT * FROM tail('s')",
			"BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE s", "BEGIN; DECLARE c CURSOR FOR TABLE s; FETCH c",
			`SELECT * FROM jsonb_populate_record(NULL::s, '{"n": 1}')`, "SELECT * FROM walle.backup('s', 1, 2)",
		} {
			wantRetriable(t, conn, sql)
		}
		eventually(t, conn, "s", "SELECT relname::text FROM pg_class WHERE oid = 's'::regclass")
		eventually(t, conn, "1", "SELECT tail_entry_id::text FROM walle.streams WHERE name = 's'")
		exec(t, conn, "SET read_consistency = 'recent'")
		eventually(t, conn, "7", "SELECT sum(n)::text FROM (TABLE s UNION ALL TABLE s0) AS both_streams")
		exec(t, conn, "BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE s; TABLE s0; COMMIT", "RESET read_consistency")
		heal()
		eventually(t, conn, "7", "SELECT n::text FROM s")
	})
}

// A tail with a first entry must begin on a node that is cut off, and get the rest when the majority is back.
func TestTailWaitsThroughPartition(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 3)
		writer, reader := s.connect(0), s.connect(2)
		exec(t, writer, "CREATE STREAM s (n int)", "CLAIM STREAM s", "INSERT INTO s VALUES (1)")
		exec(t, reader, "TABLE s")
		heal := s.isolate(2)
		exec(t, writer, "INSERT INTO s VALUES (2)")
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		healed := make(chan struct{})
		time.AfterFunc(20*time.Second, func() { heal(); close(healed) })
		var got string
		err := reader.QueryRow(ctx, "SELECT array_agg(n)::text FROM (SELECT n FROM tail('s', 1) LIMIT 2) AS t").Scan(&got)
		<-healed
		if err != nil || got != "{1,2}" {
			t.Errorf("the tail returns %s, %v", got, err)
		}
	})
}

// A node that has missed a migration must not say that its columns or tables do not exist.
func TestCutOffNodeDeniesNothing(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 3)
		admin, program := s.connect(0), s.connect(2)
		exec(t, admin, "CREATE TABLE t (a int)", "CREATE STREAM raw")
		exec(t, program, "TABLE t", "TABLE raw")
		heal := s.isolate(2)
		exec(t, admin, "ALTER TABLE t ADD COLUMN b int", "CREATE TABLE u (a int)", "DROP STREAM raw", "CREATE TABLE raw (a int)")
		statements := []string{"SELECT b FROM t", "INSERT INTO t (a, b) VALUES (1, 2)", "INSERT INTO t VALUES (1, 2)",
			"COPY t (b) TO STDOUT", "TABLE u", "INSERT INTO u VALUES (1)", "SELECT a FROM raw"}
		for _, sql := range statements {
			wantRetriable(t, program, sql)
		}
		heal()
		exec(t, program, statements...)
		_, err := program.Exec(t.Context(), "SELECT c FROM t")
		wantError(t, "a column that does not exist", err, "42703")
	})
}

// The members of an independent stream vouch for its columns, although the catalog does not answer.
func TestIndependentStreamKnowsItsColumns(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 3)
		conn := s.connect(0)
		exec(t, conn, "CREATE TABLE own (a int) WITH (independent = true)", "CREATE TABLE other (a int)", "INSERT INTO own VALUES (1)")
		time.Sleep(time.Second)
		s.nodes.Lose(func(e replication.Envelope) bool { return e.Stream == replication.SystemStream })
		eventually(t, conn, "1", "SELECT a::text FROM own")
		_, err := conn.Exec(t.Context(), "SELECT b FROM own")
		wantError(t, "a column that does not exist", err, "42703")
		wantRetriable(t, conn, "SELECT b FROM other")
	})
}
