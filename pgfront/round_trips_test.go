package pgfront_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/walle-log/walle/engine/enginetest"
)

// roundTrip is the distance between the nodes. In a bubble, computing and syncing take no time, and a client is a
// fraction of a millisecond from its node. So the duration of a statement counts the round trips that it waits for.
const roundTrip = 50 * time.Millisecond

// tripCounter is a session whose statements must take an exact number of round trips between the nodes.
type tripCounter struct {
	t    *testing.T
	conn *pgx.Conn
}

// countTrips runs a test with sessions on n1 and n2 of three distant nodes, after some statements on n1.
func countTrips(t *testing.T, setUp []string, test func(n1, n2 tripCounter)) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 3)
		n1, n2 := tripCounter{t, s.connect(0)}, tripCounter{t, s.connect(1)}
		exec(t, n1.conn, setUp...)
		<-time.After(2 * time.Second) // the cluster comes to rest
		s.nodes.Separate(roundTrip)
		test(n1, n2)
	})
}

// uncounted runs statements that prepare for the next count.
func (c tripCounter) uncounted(statements ...string) {
	c.t.Helper()
	exec(c.t, c.conn, statements...)
}

// takes runs statements, each of which must take so many round trips.
func (c tripCounter) takes(trips int, statements ...string) {
	c.t.Helper()
	for _, text := range statements {
		c.send(trips, &pgproto3.Query{String: text})
	}
}

// send sends messages at once, which together must take so many round trips.
func (c tripCounter) send(trips int, messages ...pgproto3.FrontendMessage) {
	c.t.Helper()
	<-time.After(roundTrip) // what the last statement has left on its way arrives
	began := time.Now()
	for _, answer := range answersTo(c.t, c.conn, 0, messages...) {
		if strings.HasPrefix(answer, `"E`) {
			c.t.Fatalf("%.80v: %s", messages[0], answer)
		}
	}
	if took := time.Since(began); took.Round(roundTrip/2) != time.Duration(trips)*roundTrip {
		c.t.Errorf("%.80v takes %.1f round trips, want %d", messages[0], float64(took)/float64(roundTrip), trips)
	}
}

// executeMany returns the messages that run a statement for 100 numbers from first on, with after behind each.
func executeMany(text string, first int, after ...pgproto3.FrontendMessage) []pgproto3.FrontendMessage {
	messages := []pgproto3.FrontendMessage{&pgproto3.Parse{Query: text}}
	for n := range 100 {
		messages = append(messages, &pgproto3.Bind{Parameters: [][]byte{fmt.Append(nil, first+n)}}, &pgproto3.Execute{})
		messages = append(messages, after...)
	}
	return append(messages, &pgproto3.Sync{})
}

func copyIn(stream, rows string) []pgproto3.FrontendMessage {
	return []pgproto3.FrontendMessage{
		&pgproto3.Query{String: "COPY " + stream + " FROM STDIN"}, &pgproto3.CopyData{Data: []byte(rows)}, &pgproto3.CopyDone{},
	}
}

func TestRoundTripsOfWriter(t *testing.T) {
	countTrips(t, []string{"CREATE STREAM s (n int)", "CLAIM STREAM s", "RELEASE STREAM s"}, func(n1, n2 tripCounter) {
		n1.takes(2, "CLAIM STREAM s WITH (renew = 'client')")
		n1.takes(1, "INSERT INTO s VALUES (1)", "INSERT INTO s VALUES (2), (3) RETURNING *", "RENEW STREAM s")
		n1.takes(0, "INSERT INTO s (entry_id, n) VALUES (1, 1) ON CONFLICT DO NOTHING")
		n1.send(1, executeMany("INSERT INTO s VALUES ($1)", 0)...)
		n1.send(1, executeMany("INSERT INTO s VALUES ($1)", 0, &pgproto3.Sync{})...)
		n1.send(1, copyIn("s", "1\n2\n")...)
		n1.takes(0, "BEGIN", "INSERT INTO s VALUES (4)", "SAVEPOINT a", "SELECT * FROM s", "ROLLBACK TO a")
		n1.send(0, executeMany("INSERT INTO s VALUES ($1)", 0)...)
		n1.takes(1, "COMMIT", "RELEASE STREAM s")
		n2.takes(2, "CLAIM STREAM s")
	})
}

func TestRoundTripsOfReader(t *testing.T) {
	setUp := []string{"CREATE STREAM s (n int) WITH (key = 'n')", "CLAIM STREAM s", "INSERT INTO s VALUES (1), (2)"}
	countTrips(t, setUp, func(n1, n2 tripCounter) {
		reads := []string{"SELECT * FROM s", "SELECT * FROM s WHERE n = 1", "COPY s TO STDOUT"}
		n1.takes(0, reads...)
		n2.takes(1, reads...)
		n2.takes(0, "SET read_consistency = 'recent'")
		n2.takes(0, reads...)
		n2.takes(1, "SELECT * FROM tail('s', 1) LIMIT 1") // it looks the name up
		n2.takes(0, "LISTEN s", "SELECT 1", "SET read_consistency = 'linearizable'")
		n2.takes(2, reads...) // the columns, and the end of the stream with its name
		n2.uncounted("PREPARE page AS SELECT * FROM s")
		n2.send(1, &pgproto3.Bind{PreparedStatement: "page"}, &pgproto3.Execute{}, &pgproto3.Sync{})
	})
}

func TestRoundTripsOfSharedStream(t *testing.T) {
	setUp := []string{"CREATE STREAM s (n int PRIMARY KEY) WITH (writers = 'any', lease = '1min')", "INSERT INTO s VALUES (0)"}
	countTrips(t, setUp, func(n1, n2 tripCounter) {
		const insert, skip = "INSERT INTO s VALUES ($1)", " ON CONFLICT DO NOTHING"
		n1.takes(1, "INSERT INTO s VALUES (1)", "BEGIN; INSERT INTO s VALUES (2); COMMIT")
		n2.uncounted("INSERT INTO s VALUES (3)", "PREPARE put AS "+insert)
		n2.takes(2, "INSERT INTO s VALUES (4)", "INSERT INTO s VALUES (5) RETURNING entry_id", "INSERT INTO s VALUES (6)"+skip)
		n2.takes(1, "INSERT INTO s VALUES (6)"+skip)
		n2.send(2, executeMany(insert, 100)...)
		n2.send(2, executeMany(insert, 200, &pgproto3.Sync{})...)
		n2.send(2, copyIn("s", "7\n8\n")...)

		n2.takes(0, "BEGIN")
		n2.takes(1, "INSERT INTO s VALUES (9)", "INSERT INTO s VALUES (10); INSERT INTO s VALUES (11); EXECUTE put(12)")
		n2.send(1, executeMany(insert, 300)...)
		n2.send(1, executeMany(insert+" RETURNING n", 400, &pgproto3.Sync{})...)
		n2.send(1, executeMany("INSERT INTO s VALUES ($1::int + floor(random()))", 500, &pgproto3.Flush{})...)
		n2.send(1, executeMany(insert+skip, 50)...)
		n2.send(1, executeMany("INSERT INTO s VALUES ($1 / 10)"+skip, 6000)...)
		n2.send(1, copyIn("s", "13\n14\n")...)
		n2.takes(0, "SET CONSTRAINTS ALL DEFERRED", "INSERT INTO s VALUES (15)")
		n2.takes(2, "COMMIT")
	})
}

func TestRoundTripsOfConsumers(t *testing.T) {
	setUp := []string{"CREATE STREAM s (n int)", "CREATE CONSUMER c ON s", "CLAIM CONSUMER c", "RELEASE CONSUMER c",
		"CREATE CONSUMER w ON s WITH (readers = 'any', lease = '1min')",
		"CLAIM STREAM s", "INSERT INTO s SELECT generate_series(1, 10)", "RECEIVE FROM w LIMIT 1"}
	countTrips(t, setUp, func(n1, n2 tripCounter) {
		n1.takes(2, "CLAIM CONSUMER c")
		n1.takes(0, "SELECT * FROM s")
		n1.takes(1, "ACK CONSUMER c TO 10", "RENEW CONSUMER c", "RELEASE CONSUMER c")
		for hops, worker := range []tripCounter{n1, n2} {
			rows, _ := worker.conn.Query(worker.t.Context(), "RECEIVE FROM w LIMIT 1")
			row, err := pgx.CollectOneRow(rows, pgx.RowToMap)
			if err != nil {
				worker.t.Fatal(err)
			}
			worker.takes(1+hops, "RECEIVE FROM w LIMIT 1", fmt.Sprintf("ACK CONSUMER w RECEIPTS '{%s}'", row["receipt"]))
		}
	})
}
