package pgfront_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
)

// TestClaimWait: a CLAIM that has to wait says what for: a writer, or a majority
// that does not answer; and when it is given up, its error says so too.
func TestClaimWait(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 3)
		holder := s.connect(0)
		exec(t, holder, "CREATE STREAM s WITH (lease = '1h')", "CLAIM STREAM s WITH (writer = 'first')", "CREATE STREAM t")
		for _, node := range []int{1, 2} {
			eventually(t, s.connect(node), "0", "SELECT count(*)::text FROM t") // it knows the stream
		}
		claim := func(node int, statement, notice, detail string) {
			t.Helper()
			var conn *pgx.Conn
			told := false
			conn = s.connect(node, func(c *pgx.ConnConfig) {
				c.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) {
					told = told || strings.Contains(n.Message, notice) && strings.Contains(n.Detail, detail)
					go conn.PgConn().CancelRequest(t.Context())
				}
			})
			_, err := conn.Exec(t.Context(), statement)
			wantError(t, "a claim that was cancelled", err, "57014")
			if got := err.(*pgconn.PgError).Detail; !told || !strings.HasPrefix(got, "The claim of stream") || !strings.Contains(got, detail) {
				t.Errorf("%s: noticed %v, %+v", statement, told, err)
			}
		}
		claim(0, "CLAIM STREAM s", "waits for the lease of term 1", `It belongs to writer "first" on node n1`)
		claim(1, "CLAIM STREAM s FORCE", "waits for the lease of the writer that it has fenced", "The lease runs for another")
		s.nodes.Nodes[1].Stop()
		s.nodes.Nodes[2].Stop()
		claim(0, "CLAIM STREAM t", "waits for a majority", "1 of 3 members answer")
	})
}

// TestChangeUnknown: a change whose outcome is not known is never said to have
// been cancelled.
func TestChangeUnknown(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		for range 5 {
			told := createWithoutQuorum(t)
			if told.Code == "57014" {
				continue // the machine stood still until the lease was over: nothing was sent
			}
			if told.Code != "08007" || !strings.Contains(told.Message, "CREATE STREAM") || !strings.Contains(told.Detail, "statement timeout") {
				t.Errorf("%s: %s: %s", told.Code, told.Message, told.Detail)
			}
			return
		}
		t.Error("the lease was over each time")
	})
}

// createWithoutQuorum is what CREATE STREAM says on the catalog's writer when the other nodes have just stopped.
func createWithoutQuorum(t *testing.T) *pgconn.PgError {
	s := serve(t, 3)
	exec(t, s.connect(0), "CREATE STREAM s")
	writer := slices.IndexFunc(s.nodes.Nodes, func(n *enginetest.Node) bool { return n.Engine.HasClaim(replication.SystemStream) })
	conn := s.connect(writer)
	for node, n := range s.nodes.Nodes {
		if node != writer {
			eventually(t, s.connect(node), "0", "SELECT count(*)::text FROM s")
			n.Stop()
		}
	}
	exec(t, conn, "SET statement_timeout = '500ms'")
	_, err := conn.Exec(t.Context(), "CREATE STREAM t")
	told, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		t.Fatal(err)
	}
	return told
}
