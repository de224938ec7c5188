package pgfront_test

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/pgfront"
)

// TestTokenIsHidden fails if an error, the log or a view of the sessions shows the token of a claim.
func TestTokenIsHidden(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		log := newLines()
		s := serve(t, 1, func(c *pgfront.Config) { c.Audit, c.Logger = true, slog.New(slog.NewTextHandler(log, nil)) })
		conn, other := s.connect(0), s.connect(0)
		exec(t, conn, "CREATE STREAM s")
		var shown strings.Builder
		for _, statement := range []string{
			"CLAIM STREAM s WITH (token = 'sesame', attempt = 2)",
			"CLAIM STREAM s WITH (attempt = 1, \"token\" = $$sesame$$)",
			"RENEW STREAM s WITH (token = 'sesame', attempt = 1)",
			"CLAIM STREAM s WITH (token = sesame, attempt = 3)",
			"CLAIM STREAM s WITH (tokn = 'sesame', attempt = 3)",
			"CLAIM STREAM s WITH (token 'sesame')",
			"CLAIM STREAM s WITH (token = 'sesame",
			"CLAIM STREAM s WITH (writer = 'x, token = 'sesame')",
			"CLAIM STREAM none WITH (token = E'sesame', attempt = 3)",
			"EXPLAIN CLAIM STREAM s WITH (token = 'sesame', attempt = 3)",
			"PREPARE a AS CLAIM STREAM s WITH (token = 'sesame', attempt = $1)",
			"PREPARE b AS CLAIM STREAM s WITH (token = $1, attempt = 9)",
			"EXECUTE b('sesame')",
		} {
			_, err := conn.PgConn().Exec(t.Context(), statement).ReadAll()
			var views string
			if err := other.QueryRow(t.Context(), `SELECT concat((SELECT string_agg(query, ' ') FROM pg_stat_activity),
			(SELECT string_agg(writer, ' ') FROM walle.writers))`).Scan(&views); err != nil {
				t.Fatal(err)
			}
			fmt.Fprintf(&shown, "%#v %s\n", err, views)
		}
		all := shown.String() + log.waitFor(t, "token = $1, attempt = 9")
		if strings.Contains(all, "sesame") || !strings.Contains(all, "token = '********', attempt = 2") {
			t.Error(all)
		}
	})
}
