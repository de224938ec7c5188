package pgfront_test

import (
	"errors"
	"regexp"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine/enginetest"
)

// TestServiceNeedsVersion fails if a cluster that still has nodes of release 0.11 drops the option service without an error,
// or stores a list of reigns that they could not read.
func TestServiceNeedsVersion(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serveVersion(t, 1, state.Version13)
		conn := s.connect(0)
		exec(t, conn, "CREATE STREAM s", "SET walle_client.service = 'seats'", "CLAIM STREAM s", "ALTER STREAM s RESET (service)")
		for _, statement := range []string{
			"CREATE STREAM t WITH (service = 'seats')", "ALTER STREAM s SET (service = 'seats')", "CREATE OR ALTER STREAM s WITH (service = 'seats')",
		} {
			_, err := conn.Exec(t.Context(), statement)
			wantError(t, statement, err, "0A000")
		}
		d, _ := s.catalogs[0].Snapshot().Stream("s")
		if report, _ := s.nodes.Nodes[0].Engine.Status.ReignsHere(d.ID); !report.Leased || report.List != "" {
			t.Errorf("the replica reports %+v", report)
		}
	})
}

// TestServiceHints fails if a statement from the hint of a refused claim does not let the program in.
func TestServiceHints(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serveVersion(t, 1, state.Version14)
		conn := s.connect(0)
		exec(t, conn, "CREATE STREAM s WITH (service = 'o''neil')")
		_, err := conn.Exec(t.Context(), "CLAIM STREAM s")
		wantError(t, "a foreign claim", err, "55000")
		told, _ := errors.AsType[*pgconn.PgError](err)
		advice := regexp.MustCompile(`run (SET .*) first, or (ALTER ROLE .*) for new sessions`).FindStringSubmatch(told.Hint)
		if advice == nil {
			t.Fatal(told.Hint)
		}
		exec(t, conn, advice[1], "CLAIM STREAM s", "RELEASE STREAM s", advice[2])
		exec(t, s.connect(0), "CLAIM STREAM s")
	})
}
