package pgfront_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
)

// inTurn runs statements at different times: the clock of a bubble stands still while they run.
func inTurn(t *testing.T, conn *pgx.Conn, statements ...string) {
	t.Helper()
	for _, sql := range statements {
		time.Sleep(time.Millisecond)
		exec(t, conn, sql)
	}
	time.Sleep(time.Millisecond)
}

func runCase(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) { enginetest.Run(t, test) })
}

func notingHazards(names *[]string) func(*pgx.ConnConfig) {
	return func(cfg *pgx.ConnConfig) {
		cfg.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { *names = append(*names, n.ConstraintName) }
	}
}

// A later stream is cut at every level, after a warning about another stream, and below the transaction's own rows.
func TestLaterStreamsAreCut(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 3)
		var hazards []string
		shop, report := s.connect(0), s.connect(1, notingHazards(&hazards))
		exec(t, shop, "CREATE TABLE orders (n int)", "CREATE TABLE payments (n int)", "CREATE TABLE mine (n int)", "CREATE STREAM log (n int)")
		sold := 0
		for _, level := range []string{"REPEATABLE READ", "SERIALIZABLE"} {
			for _, consistency := range []string{"default", "recent", "linearizable"} {
				hazards = nil
				inTurn(t, report, "SET read_consistency = '"+consistency+"'", "BEGIN ISOLATION LEVEL "+level, "TABLE orders")
				inTurn(t, shop, "INSERT INTO orders VALUES (1)", "INSERT INTO payments VALUES (1)", "INSERT INTO mine VALUES (1)",
					"CLAIM STREAM log", "INSERT INTO log VALUES (1)", "RELEASE STREAM log")
				exec(t, report, "CLAIM STREAM log", "INSERT INTO mine VALUES (100)")
				eventually(t, report, fmt.Sprint(sold+100), "SELECT sum(n)::text FROM mine")
				eventually(t, report, fmt.Sprint(sold+1), "SELECT sum(n)::text FROM log")
				eventually(t, report, fmt.Sprint(sold), "SELECT count(n)::text FROM payments")
				exec(t, report, "ROLLBACK", "RELEASE STREAM log")
				if !slices.Equal(hazards, []string{"skewed_snapshot"}) {
					t.Errorf("%s, %s: the warnings are %q", level, consistency, hazards)
				}
				sold++
			}
		}
	})
}

// A cut must not hide an entry on which an INSERT of the transaction has rested.
func TestCutKeepsPremises(t *testing.T) {
	const skip = " ON CONFLICT (k) DO NOTHING"
	for insert, want := range map[string]string{
		"(k) VALUES (0)" + skip:      "",
		"(k, version) VALUES (0, 2)": "",
		"(k, version) VALUES (1, 2)": "2",
		"(k) VALUES (1)" + skip:      "1",
		"(k) VALUES (0)":             "1",
		"(k) SELECT g FROM generate_series(2, 25000) g" + skip + "; INSERT INTO s (k) VALUES (0)" + skip: "",
	} {
		runCase(t, insert, func(t *testing.T) {
			s := serve(t, 1)
			rival, conn := s.connect(0), s.connect(0)
			exec(t, rival, "CREATE TABLE other (n int)", "CREATE STREAM s (k int) WITH (writers = 'any', key = 'k')", "INSERT INTO s VALUES (1)")
			if strings.Contains(insert, "25000") {
				exec(t, rival, "INSERT INTO s SELECT generate_series(2, 25000)")
			}
			inTurn(t, conn, "BEGIN ISOLATION LEVEL REPEATABLE READ", "TABLE other")
			inTurn(t, rival, "INSERT INTO other VALUES (1)", "INSERT INTO s VALUES (0)")
			exec(t, conn, "INSERT INTO s "+insert)
			if want != "" {
				eventually(t, conn, want, "SELECT sum(k)::text FROM s")
				return
			}
			_, err := conn.Exec(t.Context(), "SELECT k FROM s")
			wantError(t, insert, err, "40001")
		})
	}
}

// Erased entries of a later stream fail the transaction, unless its retention had expired them. Its end is cut either way.
func TestErasedEntriesOfLaterStream(t *testing.T) {
	for _, c := range []struct {
		trim    string
		version state.ClusterVersion
		fails   bool
		hazards int
	}{
		{trim: "ALTER STREAM payments SET (retention = '20s')"},
		{trim: "TRIM STREAM payments TO 2", fails: true},
		{trim: "TRIM STREAM payments TO 2", version: state.Version11, hazards: 1},
	} {
		runCase(t, c.trim, func(t *testing.T) {
			s := &served{t: t, nodes: enginetest.New(t, 2), newest: c.version}
			for _, node := range s.nodes.Nodes {
				s.open(node, foundersOf(s.nodes))
			}
			var hazards []string
			shop, report := s.connect(0), s.connect(1, notingHazards(&hazards))
			exec(t, shop, "CREATE STREAM payments (n int) WITH (writers = 'any', members = '{n1}', retention = '1 day')",
				"CREATE TABLE orders (n int)", "INSERT INTO payments VALUES (1)")
			time.Sleep(30 * time.Second)
			exec(t, shop, "INSERT INTO payments VALUES (2)")
			inTurn(t, report, "BEGIN ISOLATION LEVEL REPEATABLE READ", "TABLE orders")
			inTurn(t, shop, "INSERT INTO orders VALUES (3)", "INSERT INTO payments VALUES (3)", c.trim)
			time.Sleep(15 * time.Second)
			var got string
			err := report.QueryRow(t.Context(), "SELECT array_agg(n)::text FROM payments").Scan(&got)
			if c.fails {
				wantError(t, c.trim, err, "40001")
			} else if got != "{2}" || len(hazards) != c.hazards {
				t.Errorf("%+v: %s with the warnings %q and the error %v", c, got, hazards, err)
			}
		})
	}
}

// pg_dump names its streams one after the other. A stream that has no reader yet may be trimmed many times meanwhile.
func TestLockAfterTrims(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 2)
		service, dump := s.connect(0), s.connect(1)
		exec(t, service, "CREATE TABLE orders (n int)", "CREATE STREAM log (n int) WITH (members = '{n1}')",
			"CLAIM STREAM log", "INSERT INTO log VALUES (1), (2)", "TRIM STREAM log TO 2")
		inTurn(t, dump, "BEGIN ISOLATION LEVEL REPEATABLE READ", "LOCK TABLE orders IN ACCESS SHARE MODE")
		inTurn(t, service, "INSERT INTO orders VALUES (1)")
		for id := 3; id < 300; id++ {
			inTurn(t, service, fmt.Sprintf("INSERT INTO log VALUES (%d)", id), fmt.Sprintf("TRIM STREAM log TO %d", id))
		}
		time.Sleep(5 * time.Second)
		exec(t, dump, "LOCK TABLE log IN ACCESS SHARE MODE")
		eventually(t, dump, "{2}", "SELECT array_agg(n)::text FROM log")
	})
}

// A default read without a majority must answer and warn, and wait no longer for eight streams than for one.
func TestReadsOfCutOffNode(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 3)
		var hazards, selects []string
		conn := s.connect(0, notingHazards(&hazards))
		for i := range 9 {
			selects = append(selects, fmt.Sprint("SELECT n FROM s", i))
			exec(t, conn, fmt.Sprintf("CREATE STREAM s%d (n int)", i), selects[i])
		}
		read := func(sql string, want ...string) time.Duration {
			t.Helper()
			began := time.Now() // by the clock of the bubble
			hazards = nil
			exec(t, conn, sql)
			if !slices.Equal(hazards, want) {
				t.Errorf("%s: the warnings are %q", sql, hazards)
			}
			return time.Since(began)
		}
		read("SET strict = on; TABLE s0")
		s.nodes.Lose(func(replication.Envelope) bool { return true })
		if one, all := read(selects[0], "stale_read"), read(strings.Join(selects[1:], " UNION "), "stale_read"); all > 2*one {
			t.Errorf("one stream takes %v, and eight take %v", one, all)
		}
		read("SELECT count(*) FROM s0", "stale_read")
		read("COPY s0 TO STDOUT", "stale_read")
		read("BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE s0; COMMIT", "stale_read")
		read("BEGIN; SET LOCAL read_consistency = 'recent'; TABLE s0; COMMIT")
		s.nodes.Lose(func(replication.Envelope) bool { return false })
		time.Sleep(2 * time.Second)
		read("TABLE s0")
	})
}
