package pgfront_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/walle-log/walle/engine/enginetest"
)

// TestReleasedLoad fails if walle load of release 0.4 cannot resume, or if a program that only resembles it is told that
// its duplicate was inserted.
func TestReleasedLoad(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 1)
		exec(t, s.connect(0), `CREATE STREAM s (id int PRIMARY KEY, "a""b" int) WITH (writers = 'any')`, "INSERT INTO s VALUES (1, 1)")
		const login, probe = "&read_consistency=linearizable", `INSERT INTO "s" VALUES ($1, $2) RETURNING "id", "a""b"`
		for _, c := range []struct {
			login, text, runs string
			isLoad            bool
		}{
			{login, probe, "stored", true},
			{login, probe, "other", false},
			{login, "INSERT INTO s VALUES ($1, $2) RETURNING id", "stored", false},
			{"", probe, "stored", false},
		} {
			conn := must(s.dial(s.dsn(0) + c.login))
			defer conn.Close(t.Context())
			must(conn.Prepare(t.Context(), "stored", c.text))
			must(conn.Prepare(t.Context(), "other", c.text))
			exec(t, conn, "SET read_consistency = 'linearizable'", "BEGIN")
			_, err := conn.Exec(t.Context(), c.runs, 1, 1)
			if c.isLoad {
				if err != nil {
					t.Fatal(err)
				}
				_, err = conn.Exec(t.Context(), "COMMIT")
			}
			wantError(t, fmt.Sprint(c), err, "23505")
		}
	})
}

const loginOfPackage = "&client_encoding=UTF8&read_consistency=linearizable&statement_timeout=0&idle_session_timeout=0" +
	"&lock_timeout=2s&heartbeat_interval=250ms"

// TestReleasedPackage fails if package client of release 0.4 cannot resign by closing its session, or if another program
// loses a lease in that way while it may still rely on it.
func TestReleasedPackage(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 1)
		rival := s.connect(0)
		const login = loginOfPackage
		const options = "renew = 'client', token = $1, attempt = $2, writer = $3"
		for i, c := range []struct {
			login, first, options string
			released              bool
		}{
			{login, "SELECT", options, true},
			{login, "SELECT", options + ", lease = $4", true},
			{login, "SET walle_client.closes_to_release = off", options, false},
			{login + "&walle_client.closes_to_release=off", "SELECT", options, false},
			{login, "SELECT", "renew = 'client', token = $1, attempt = $2, writer = 'anna'", false},
			{"&read_consistency=linearizable", "SELECT", options, false},
		} {
			conn, stream := must(s.dial(s.dsn(0)+c.login)), fmt.Sprint("STREAM s", i)
			exec(t, conn, "CREATE "+stream+" WITH (lease = '1h')", c.first)
			args := []any{"secret", 1, "anna", "1h"}[:strings.Count(c.options, "$")]
			must(conn.Exec(t.Context(), "CLAIM "+stream+" WAIT WITH ("+c.options+")", args...))
			conn.Close(t.Context())
			eventually(t, rival, "1", "SELECT count(*)::text FROM walle.sessions")
			if refusal := run(rival, "CLAIM "+stream+" NOWAIT"); (refusal == "") != c.released {
				t.Errorf("%+v: the rival's claim gets %q", c, refusal)
			}
		}
	})
}

// TestReleasedViewOfTable fails if a package of release 0.8 finds other columns in a table than on a node of its own
// release, or other numbers: package client would take those for a dropped column.
func TestReleasedViewOfTable(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 1)
		exec(t, s.connect(0), "CREATE TABLE t (id int PRIMARY KEY, fax text, note text)", "ALTER TABLE t DROP fax")
		const asStream = "entry_id:1 entry_id:1 term:2 appended_at:3 version:4 id:5 note:7 "
		for _, c := range []struct{ login, first, want string }{
			{"", "SELECT", "entry_id:-7 id:1 note:3 "},
			{loginOfPackage, "SELECT", asStream},
			{"", "SET strict = on; SET read_consistency = 'linearizable'; SET statement_timeout = 0;\n  SELECT", asStream},
			{"", "SET walle_client.tables_as_streams = on", asStream},
		} {
			conn, got := must(s.dial(s.dsn(0)+c.login)), ""
			defer conn.Close(t.Context())
			exec(t, conn, c.first)
			for _, f := range must(conn.Prepare(t.Context(), "", "SELECT entry_id, * FROM t")).Fields {
				got += fmt.Sprintf("%s:%d ", f.Name, int16(f.TableAttributeNumber))
			}
			if got != c.want {
				t.Errorf("%+v: got %s", c, got)
			}
		}
	})
}
