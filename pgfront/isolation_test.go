package pgfront_test

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine/enginetest"
)

// TestSerializableBeforeUpgrade fails if a cluster whose sequencers cannot check a read refuses the append, makes it
// without a warning, or makes it although the node can see that the stream has grown.
func TestSerializableBeforeUpgrade(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := &served{t: t, nodes: enginetest.New(t, 1), newest: state.Version6}
		s.open(s.nodes.Nodes[0], foundersOf(s.nodes))
		var notices string
		rival, conn := s.connect(0), s.connect(0, func(c *pgx.ConnConfig) {
			c.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { notices += n.Message }
		})
		exec(t, conn, "CREATE STREAM s (n int) WITH (writers = 'any')", "SET default_transaction_isolation = 'serializable'")
		for _, text := range []string{
			"BEGIN; SELECT sum(n) FROM s; INSERT INTO s VALUES (1); COMMIT",
			"INSERT INTO s SELECT count(*) FROM s",
			"INSERT INTO s SELECT count(*) FROM s RETURNING entry_id",
		} {
			notices = ""
			exec(t, conn, text)
			if !strings.Contains(notices, "cannot fully serialize") {
				t.Errorf("%s: the notices are %q", text, notices)
			}
		}
		exec(t, conn, "BEGIN", "SELECT sum(n) FROM s", "INSERT INTO s VALUES (1)")
		exec(t, rival, "INSERT INTO s VALUES (1)")
		_, err := conn.Exec(t.Context(), "COMMIT")
		wantError(t, "an append after an outdated read", err, "40001")
		eventually(t, rival, "4", "SELECT count(*)::text FROM s")
	})
}
