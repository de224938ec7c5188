package pgfront_test

import (
	"errors"
	"regexp"
	"testing"

	"github.com/jackc/pgx/v5"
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

// TestStoredCommandNeedsVersion fails if the catalog stores a call that nodes of release 0.11 could not evaluate.
func TestStoredCommandNeedsVersion(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		for _, version := range []state.ClusterVersion{state.Version13, state.Version14} {
			conn := serveVersion(t, 1, version).connect(0)
			exec(t, conn, "CREATE STREAM s (b bytea, n text)", "SELECT walle.command(b) FROM s")
			for _, statement := range []string{
				"CREATE STREAM t (b bytea CHECK (walle.command(b) IS NOT NULL))",
				"ALTER STREAM s ADD CHECK (walle.command_name(b) <> '') NOT VALID",
				"ALTER STREAM s ALTER n SET DEFAULT walle.command_name('x')",
				"CREATE INDEX ON s (walle.command_name(b))",
				"CREATE INDEX ON s (n) WHERE walle.command(b) IS NULL",
			} {
				if version == state.Version14 {
					exec(t, conn, statement)
					continue
				}
				_, err := conn.Exec(t.Context(), statement)
				wantError(t, statement, err, "0A000")
			}
		}
	})
}

// TestServiceSetting fails if the hint of a refused claim does not let a program in, or if a program that knows nothing of
// services cannot get the setting from its connection string or its role.
func TestServiceSetting(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serveVersion(t, 1, state.Version14)
		conn := s.connect(0)
		exec(t, conn, "CREATE STREAM s WITH (service = 'o''neil')")
		_, err := conn.Exec(t.Context(), "CLAIM STREAM s")
		wantError(t, "a foreign claim", err, "55000")
		told, _ := errors.AsType[*pgconn.PgError](err)
		advice := regexp.MustCompile(`run (SET .*) first`).FindStringSubmatch(told.Hint)
		if advice == nil {
			t.Fatal(told.Hint)
		}
		exec(t, conn, advice[1], "CLAIM STREAM s", "RELEASE STREAM s")
		withOption := s.connect(0, func(c *pgx.ConnConfig) { c.RuntimeParams["options"] = "-cwalle_client.service=o'neil" })
		exec(t, withOption, "CLAIM STREAM s", "RELEASE STREAM s")
		exec(t, conn, "CREATE USER seats", "GRANT INSERT ON s TO seats", "ALTER ROLE seats "+advice[1])
		exec(t, s.connect(0, func(c *pgx.ConnConfig) { c.User = "seats" }), "CLAIM STREAM s")
	})
}

// TestStandbysOfPartition fails if people are told that a partition has no standby, or if package client, which asks
// whether a claim waits in line, would never hand a partition over.
func TestStandbysOfPartition(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serveVersion(t, 1, state.Version14)
		conn, ofPackage := s.connect(0), must(s.dial(s.dsn(0)+loginOfPackage))
		defer ofPackage.Close(t.Context())
		exec(t, conn, "CREATE STREAM s", "SET walle_client.shares_session = on", "CLAIM STREAM s")
		const standbys = "SELECT coalesce(standbys::text, 'null') FROM walle.writers"
		eventually(t, conn, "null", standbys)
		eventually(t, ofPackage, "{}", standbys)
	})
}

// A node that cannot reach the members of a service's stream must not say that the stream has no leader.
func TestServicesNeedMajority(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serveVersion(t, 3, state.Version14)
		leader, watcher := s.connect(2), s.connect(0)
		exec(t, leader, "CREATE STREAM s WITH (service = 'seats', members = '{n3}')", "SET walle_client.service = 'seats'", "CLAIM STREAM s")
		eventually(t, watcher, "1", "SELECT led::text FROM walle.services")
		heal := s.isolate(2)
		wantRetriable(t, watcher, "TABLE walle.services")
		heal()
	})
}
