package pgfront_test

import (
	"testing"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine/enginetest"
)

// TestSerializableBeforeUpgrade fails if a cluster whose sequencers cannot check a read appends all the same.
func TestSerializableBeforeUpgrade(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := &served{t: t, nodes: enginetest.New(t, 1), newest: state.Version6}
		s.open(s.nodes.Nodes[0], foundersOf(s.nodes))
		conn := s.connect(0)
		exec(t, conn, "CREATE STREAM s (n int) WITH (writers = 'any')", "SET default_transaction_isolation = 'serializable'")
		for _, text := range []string{
			"BEGIN; SELECT sum(n) FROM s; INSERT INTO s VALUES (1); COMMIT",
			"INSERT INTO s SELECT count(*) FROM s",
			"INSERT INTO s SELECT count(*) FROM s RETURNING entry_id",
		} {
			_, err := conn.Exec(t.Context(), text)
			wantError(t, text, err, "0A000")
		}
		exec(t, conn, "INSERT INTO s VALUES (7)")
		eventually(t, conn, "{7}", "SELECT array_agg(n)::text FROM s")
	})
}
