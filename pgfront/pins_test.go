package pgfront_test

import (
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
)

// Readers of all kinds finish trimmed entries, also on a node without a replica. Once those are erased, they get an
// error and no short result.
func TestReadersOutlastGrace(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 2)
		admin := s.connect(0)
		exec(t, admin, "CREATE STREAM s (k int) WITH (writers = 'any', key = 'k', expiring_keys, members = '{n1}')",
			"INSERT INTO s VALUES (99), (99)", "TRIM STREAM s TO 3",
			"INSERT INTO s SELECT g % 10 FROM generate_series(1, 5000) g")
		var early string
		if err := admin.QueryRow(t.Context(), "SELECT max(appended_at)::text FROM s").Scan(&early); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		exec(t, admin, "INSERT INTO s VALUES (0)")
		transactions, cursor := []*pgx.Conn{s.connect(0), s.connect(1)}, s.connect(1)
		for _, conn := range transactions {
			exec(t, conn, "BEGIN ISOLATION LEVEL REPEATABLE READ", "SELECT count(*) FROM s", "SAVEPOINT p")
		}
		exec(t, cursor, "BEGIN", "DECLARE c CURSOR FOR SELECT k FROM s ORDER BY entry_id DESC",
			"DECLARE page CURSOR FOR SELECT k FROM walle.read('s', NULL)", "MOVE page")
		exec(t, admin, "TRIM STREAM s TO 5003")
		if tag, err := cursor.Exec(t.Context(), "MOVE 4999 IN page"); err != nil || tag.RowsAffected() != 4999 {
			t.Errorf("the rest of a page: %v, %v", tag, err)
		}
		answers := map[string]string{
			"SELECT sum(k)::text FROM s WHERE appended_at <= '" + early + "'":  "22500",
			"SELECT sum(k)::text FROM s":                                       "22500",
			"SELECT sum(k)::text FROM s WHERE k = 3":                           "1500",
			"SELECT sum(k)::text FROM s WHERE k = 3 AND version <= 2":          "6",
			"SELECT sum(k)::text FROM s WHERE appended_at > '1999-01-01'":      "22500",
			"SELECT k::text FROM s ORDER BY entry_id DESC OFFSET 5000 LIMIT 1": "1",
		}
		for _, conn := range transactions {
			for sql, want := range answers {
				eventually(t, conn, want, sql)
			}
		}
		time.Sleep(enginetest.Grace + 2*time.Second)
		for _, conn := range transactions {
			for sql := range answers {
				_, err := conn.Exec(t.Context(), sql)
				wantError(t, sql, err, "40001")
				exec(t, conn, "ROLLBACK TO p")
			}
		}
		_, err := cursor.Exec(t.Context(), "MOVE ALL IN c")
		wantError(t, "a cursor", err, "22023")
	})
}

// A tail that waits at the end must learn of a recovery without a new entry.
func TestWaitingTailEndsWithRecovery(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 2)
		conn := s.connect(1)
		exec(t, conn, "CREATE STREAM s WITH (members = '{n1}')", "SET statement_timeout = '2s'")
		var id replication.StreamID
		if err := conn.QueryRow(t.Context(), "SELECT stream_id FROM walle.streams WHERE name = 's'").Scan(&id); err != nil {
			t.Fatal(err)
		}
		time.AfterFunc(time.Second, func() {
			recovered := replication.Configuration{Number: 2, Recovered: 2, Members: []replication.NodeID{s.nodes.Nodes[0].Peer.ID}}
			if err := s.nodes.Nodes[1].Engine.Configure(id, recovered); err != nil {
				t.Error(err)
			}
		})
		began := time.Now()
		_, err := conn.Exec(t.Context(), "TAIL STREAM s")
		wantError(t, "the tail", err, "40001")
		if took := time.Since(began); took >= 2*time.Second {
			t.Errorf("it has ended only after %v", took)
		}
	})
}

// A stream without a majority fails only the statements that read it.
func TestUnneededStreamWithoutMajority(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 3)
		conn := s.connect(0)
		exec(t, conn, "CREATE STREAM a (n int) WITH (writers = 'any', members = '{n1}')", "INSERT INTO a VALUES (7)",
			"CREATE STREAM dead (n int) WITH (members = '{n3}')")
		s.nodes.Nodes[2].Stop()
		for _, query := range []string{"SELECT n FROM dead WHERE false", "SELECT * FROM dead WHERE 1 = 0 ORDER BY n", "TABLE dead LIMIT 0"} {
			began := time.Now()
			exec(t, conn, query)
			if took := time.Since(began); took > 300*time.Millisecond { // by the clock of the bubble
				t.Errorf("%s waits for %v", query, took)
			}
		}
		eventually(t, conn, "7", "SELECT coalesce((SELECT n FROM a), (SELECT n FROM dead))::text")
		_, err := conn.Exec(t.Context(), "SELECT n FROM a UNION ALL SELECT n FROM dead")
		wantError(t, "a read of both", err, "57P03")
	})
}

// A statement whose entries are erased starts again, unless it has returned a row.
func TestOvertakenStatement(t *testing.T) {
	const late = "SELECT (SELECT sum(n) FROM s) FROM pg_sleep(20)"
	for query, want := range map[string]string{
		late:                            "SELECT 1",
		"COPY (" + late + ") TO STDOUT": "COPY 1",
		"INSERT INTO sums SELECT 0 UNION ALL " + late: "INSERT 0 2",
		"SELECT 0 UNION ALL " + late:                  "",
	} {
		t.Run(want, func(t *testing.T) {
			enginetest.Run(t, func(t *testing.T) {
				s := serve(t, 1)
				admin, reader := s.connect(0), s.connect(0)
				exec(t, admin, "CREATE TABLE s (n int)", "CREATE TABLE sums (n int)", "INSERT INTO s VALUES (1), (2)")
				running := reader.PgConn().Exec(t.Context(), query)
				time.Sleep(time.Second)
				exec(t, admin, "TRIM STREAM s TO 2")
				if results, err := running.ReadAll(); want == "" {
					wantError(t, query, err, "22023")
				} else if err != nil || results[0].CommandTag.String() != want {
					t.Errorf("%s: %v, %v", query, results, err)
				}
				if strings.HasPrefix(want, "INSERT") {
					eventually(t, admin, "{0,2}", "SELECT array_agg(n)::text FROM sums")
				}
			})
		})
	}
}

// A statement that has consumed a slot's entries must not start again, and succeed without them.
func TestOvertakenSlotCall(t *testing.T) {
	const late = `SELECT count(*), (SELECT sum(n) FROM s)
		FROM pg_logical_slot_get_changes('slot', NULL, NULL, 'publication_names', 'fed'), pg_sleep(20)`
	for _, query := range []string{late, "COPY (" + late + ") TO STDOUT", "INSERT INTO sums " + late} {
		t.Run(strings.Fields(query)[0], func(t *testing.T) {
			enginetest.Run(t, func(t *testing.T) {
				s := serve(t, 1)
				admin, reader := s.connect(0), s.connect(0)
				exec(t, admin, "CREATE TABLE s (n int)", "CREATE TABLE fed (n int)",
					"CREATE TABLE sums (changes int, n int)",
					"SELECT pg_create_logical_replication_slot('slot', 'test_decoding')",
					"INSERT INTO s VALUES (1), (2)", "INSERT INTO fed VALUES (1)")
				running := reader.PgConn().Exec(t.Context(), query)
				time.Sleep(time.Second)
				exec(t, admin, "TRIM STREAM s TO 2")
				_, err := running.ReadAll()
				wantError(t, query, err, "22023")
			})
		})
	}
}

// A query without rows still begins the snapshot of its transaction.
func TestEmptyQueryPins(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 1)
		reader := s.connect(0)
		exec(t, reader, "CREATE TABLE s (n int)", "BEGIN ISOLATION LEVEL REPEATABLE READ", "TABLE s LIMIT 0")
		exec(t, s.connect(0), "INSERT INTO s VALUES (1)")
		eventually(t, reader, "0", "SELECT count(*)::text FROM s")
	})
}

// Reads that time out before their node gives up on a majority must soon be told to try another node.
func TestImpatientReadsWithoutMajority(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 3)
		reader := s.connect(0)
		exec(t, reader, "CREATE STREAM s (n int)", "TABLE s", "SET statement_timeout = '500ms'")
		s.nodes.Lose(func(replication.Envelope) bool { return true })
		for range 5 {
			_, _ = reader.Exec(t.Context(), "TABLE s") // the first ones time out
		}
		_, err := reader.Exec(t.Context(), "TABLE s")
		wantError(t, "the sixth read", err, "57P03")
	})
}
