package pgfront_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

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

// copyOneRow sends one row with COPY, and returns the SQLSTATE of its error, or "". Unlike CopyFrom, it works in a bubble.
func copyOneRow(conn *pgx.Conn, statement, row string) (code string) {
	wire := conn.PgConn().Frontend()
	wire.Send(&pgproto3.Query{String: statement})
	wire.Send(&pgproto3.CopyData{Data: []byte(row + "\n")})
	wire.Send(&pgproto3.CopyDone{})
	err := wire.Flush()
	for err == nil {
		var message pgproto3.BackendMessage
		message, err = wire.Receive()
		switch m := message.(type) {
		case *pgproto3.ErrorResponse:
			code = m.Code
		case *pgproto3.ReadyForQuery:
			return code
		}
	}
	return err.Error()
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
		wantRetriable(t, conn, "SELECT * FROM tail('s', 3)") // the position may be one from before a restore
		exec(t, conn, "SET read_consistency = 'recent'")
		eventually(t, conn, "s", "SELECT relname::text FROM pg_class WHERE oid = 's'::regclass")
		eventually(t, conn, "1", "SELECT tail_entry_id::text FROM walle.streams WHERE name = 's'")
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

// Its lists must not lack a table either. Those that tell an operator what is wrong must answer, and so must those of types.
func TestCutOffNodeListsNothing(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 3)
		admin, program := s.connect(0), s.connect(2)
		exec(t, admin, "CREATE TABLE old (a int)")
		exec(t, program, "TABLE old")
		heal := s.isolate(2)
		exec(t, admin, "CREATE TABLE new (id serial)")
		var lists []string
		for _, from := range []string{
			"pg_class", "pg_tables WHERE tablename = 'new'", "information_schema.tables WHERE table_name = 'new'",
			"information_schema.columns", "pg_indexes", "pg_sequences", "pg_replication_slots", "walle.streams",
			"walle.streams WHERE name = 'new'", "walle.consumers", "walle.writers", "walle.indexes", "walle.queues", "walle.roles",
		} {
			lists = append(lists, "SELECT count(*) FROM "+from)
			wantRetriable(t, program, "SELECT count(*) FROM "+from)
		}
		exec(t, program, "TABLE walle.health", "TABLE walle.nodes", "TABLE walle.replicas", "TABLE pg_type", "TABLE pg_settings",
			"SELECT typname FROM pg_type WHERE oid = 23")
		const tables = "SELECT array_agg(tablename ORDER BY tablename)::text FROM pg_tables WHERE schemaname = 'public'"
		exec(t, program, "SET read_consistency = 'recent'")
		exec(t, program, lists...)
		exec(t, program, "TABLE walle.changes")
		eventually(t, program, "{old}", tables)
		exec(t, program, "RESET read_consistency")
		heal()
		eventually(t, program, "{new,old}", tables)
	})
}

// A row that is valid after a migration must not be refused as invalid by a node that has missed the migration.
func TestStaleNodeRefusesNoValidRow(t *testing.T) {
	simple := func(text string) func(*pgx.Conn) string { return func(c *pgx.Conn) string { return run(c, text) } }
	for name, send := range map[string]func(*pgx.Conn) string{
		"number": simple("INSERT INTO t (a, d) VALUES (5000000000, 1)"), "literal": simple("INSERT INTO t (a, d) VALUES ('5000000000', 1)"),
		"check": simple("INSERT INTO t (c, d) VALUES (11, 1)"), "null": simple("INSERT INTO t (a) VALUES (1)"),
		"query": simple("INSERT INTO t (c, d) SELECT generate_series(9, 11), 1"),
		"COPY":  func(c *pgx.Conn) string { return copyOneRow(c, "COPY t (c, d) FROM STDIN", "11\t1") },
		"parameter": func(c *pgx.Conn) string {
			args := [][]byte{[]byte("5000000000")}
			err := c.PgConn().ExecParams(context.Background(), "INSERT INTO t (a, d) VALUES ($1, 1)", args, nil, nil, nil).Read().Err
			if told, ok := errors.AsType[*pgconn.PgError](err); ok {
				return told.Code
			}
			return ""
		},
	} {
		const create = "CREATE TABLE t (a int, c int CONSTRAINT small CHECK (c < 10), d int NOT NULL) WITH (members = '{n1}')"
		migration := []string{"ALTER TABLE t ALTER a TYPE bigint", "ALTER TABLE t DROP CONSTRAINT small", "ALTER TABLE t ALTER d DROP NOT NULL"}
		runCase(t, name, func(t *testing.T) {
			s := serve(t, 3)
			admin, program := s.connect(0), s.connect(2)
			exec(t, admin, create)
			exec(t, program, "TABLE t")
			if got := send(program); !strings.HasPrefix(got, "22") && !strings.HasPrefix(got, "23") {
				t.Errorf("before the migration: %q", got)
			}
			heal := s.isolate(2)
			exec(t, admin, migration...)
			if got := send(program); !strings.HasPrefix(got, "57P03") {
				t.Errorf("while the node is cut off: %q", got)
			}
			heal()
			got := send(program)
			if strings.HasPrefix(got, "40001") { // the node has learned of the migration only because of this row
				got = send(program)
			}
			if got != "" {
				t.Errorf("afterwards: %q", got)
			}
		})
	}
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
		_, err = conn.Exec(t.Context(), "INSERT INTO own VALUES (5000000000)")
		wantError(t, "a value that does not fit", err, "22003")
		eventually(t, conn, "own", "SELECT name::text FROM walle.streams WHERE name = 'own'")
		eventually(t, conn, "own", "SELECT relname::text FROM pg_class WHERE oid = 'own'::regclass")
		eventually(t, conn, "integer", "SELECT data_type::text FROM information_schema.columns WHERE table_name = 'own' AND column_name = 'a'")
		wantRetriable(t, conn, "SELECT FROM pg_class WHERE relname = 'other'")
	})
}
