package pgfront_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
)

// sendBatch sends statements without a Sync.
func sendBatch(t *testing.T, conn *pgx.Conn, statements string) {
	front := conn.PgConn().Frontend()
	for text := range strings.SplitSeq(statements, "; ") {
		front.Send(&pgproto3.Parse{Query: text})
		front.Send(&pgproto3.Bind{})
		front.Send(&pgproto3.Execute{})
	}
	if err := front.Flush(); err != nil {
		t.Fatal(err)
	}
}

// wantAtSync sends a Sync, and compares all that the client hears: rows, command tags and SQLSTATEs. Drivers hide a tag
// that an error follows.
func wantAtSync(t *testing.T, conn *pgx.Conn, want string) {
	t.Helper()
	front := conn.PgConn().Frontend()
	front.Send(&pgproto3.Sync{})
	if err := front.Flush(); err != nil {
		t.Fatal(err)
	}
	var heard []string
	for {
		switch m := must(front.Receive()).(type) {
		case *pgproto3.DataRow, *pgproto3.CommandComplete:
			_, text := shown(m)
			heard = append(heard, text)
		case *pgproto3.ErrorResponse:
			heard = append(heard, m.Code)
		case *pgproto3.ReadyForQuery:
			if got := strings.Join(heard, ", "); got != want {
				t.Errorf("the client hears %q, want %q", got, want)
			}
			return
		}
	}
}

// TestNoQuorumNoAcknowledgement fails if any way to commit acknowledges rows that only one node has, or calls them
// refused although they may still be committed.
func TestNoQuorumNoAcknowledgement(t *testing.T) {
	const insert = "INSERT INTO s VALUES (1)"
	for _, c := range []struct {
		name, writers, batch, want string
		cancel                     bool
	}{
		{"queued", "one", "SELECT 7; " + insert, "7, SELECT 1, 08007", false},
		{"term", "one", insert + " RETURNING term", "08007", false},
		{"block", "one", "BEGIN; " + insert + "; COMMIT", "BEGIN, INSERT 0 1, 08007", false},
		{"closed", "one", insert + "; RELEASE STREAM s", "08007", false},
		{"shared_queued", "any", insert, "08007", false},
		{"shared_values", "any", insert + " RETURNING entry_id + n", "08007", false},
		{"shared_block", "any", "BEGIN; " + insert + "; COMMIT", "BEGIN, INSERT 0 1, 08007", false},
		{"cancel_queued", "one", insert, "08007", true},
		{"cancel_block", "one", "BEGIN; " + insert + "; COMMIT", "BEGIN, INSERT 0 1, 08007", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			enginetest.Run(t, func(t *testing.T) {
				s := serve(t, 2)
				conn := s.connect(0)
				exec(t, conn, "CREATE STREAM s (n int) WITH (members = '{n1,n2}', writers = '"+c.writers+"')")
				if c.writers == "one" {
					exec(t, conn, "CLAIM STREAM s")
				}
				exec(t, conn, insert, "SET append_timeout = '300ms'")
				s.nodes.Lose(func(replication.Envelope) bool { return true })
				defer s.nodes.Lose(func(replication.Envelope) bool { return false })
				if c.cancel {
					time.AfterFunc(100*time.Millisecond, func() { _ = conn.PgConn().CancelRequest(context.Background()) })
				}
				sendBatch(t, conn, c.batch)
				wantAtSync(t, conn, c.want)
			})
		})
	}
}

// TestResultsOfSharedAppend fails if a statement is told the ids of other rows, or if an error after the append claims
// that nothing was appended.
func TestResultsOfSharedAppend(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		conn := serve(t, 1).connect(0)
		exec(t, conn, "CREATE STREAM s (n int PRIMARY KEY) WITH (writers = 'any')")
		for _, c := range [][2]string{
			{"INSERT INTO s VALUES (1); INSERT INTO s VALUES (2) RETURNING entry_id", "INSERT 0 1, 2, INSERT 0 1"},
			{"INSERT INTO s VALUES (2), (3) ON CONFLICT DO NOTHING RETURNING entry_id", "3, INSERT 0 1"},
			{"INSERT INTO s VALUES (4) RETURNING 1 / (entry_id - n)", "08007"},
			{"INSERT INTO s VALUES (5); INSERT INTO s VALUES (4) RETURNING entry_id + n", "23505"},
			{"SELECT count(*) FROM s", "4, SELECT 1"},
		} {
			sendBatch(t, conn, c[0])
			wantAtSync(t, conn, c[1])
		}
	})
}
