package pgfront_test

import (
	"testing"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
)

// TestVersionsAfterTrim fails if a stream that was trimmed without expiring_keys, as release 0.10 allowed, issues a
// version again on demand. The fourth node has no replica, and so does not see the trim.
func TestVersionsAfterTrim(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 4)
		conn := s.connect(0)
		exec(t, conn, "CREATE STREAM s (k text) WITH (writers = 'any', key = 'k', replicas = 3)",
			"INSERT INTO s (k, version) VALUES ('a', 1), ('b', 1), ('b', 2)")
		d, _ := s.catalogs[0].Snapshot().Stream("s")
		if _, err := s.nodes.Nodes[0].Engine.Trim(t.Context(), engine.TrimRequest{Stream: d.ID, Config: d.Config, First: 3}); err != nil {
			t.Fatal(err)
		}
		for node := range 4 {
			other := s.connect(node)
			for _, text := range []string{
				"INSERT INTO s (k, version) VALUES ('a', 1)",
				"INSERT INTO s (k, version) VALUES ('a', 2)",
				"INSERT INTO s (k, version) VALUES ('c', DEFAULT), ('b', 3) ON CONFLICT DO NOTHING",
				"BEGIN; INSERT INTO s (k, version) VALUES ('a', 1)",
			} {
				_, err := other.Exec(t.Context(), text)
				wantError(t, text, err, "WA003")
			}
		}
		exec(t, conn, "INSERT INTO s VALUES ('b')", "BEGIN", "INSERT INTO s VALUES ('d') ON CONFLICT (k) DO NOTHING", "COMMIT",
			"ALTER STREAM s SET (expiring_keys = true)", "INSERT INTO s (k, version) VALUES ('a', 1)")
		eventually(t, conn, "{b2,b3,d1,a1}", "SELECT array_agg(k || version)::text FROM s")
	})
}
