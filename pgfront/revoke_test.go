package pgfront_test

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/engine/enginetest"
)

// started waits until a role executes a statement that begins with some words.
func (p *people) started(boss *pgx.Conn, words string) {
	p.t.Helper()
	eventually(p.t.(*testing.T), boss, "1", "SELECT count(*)::text FROM walle.sessions WHERE user_name <> 'walle' AND state = 'active' AND statement LIKE '"+words+"%'")
	time.Sleep(time.Second) // it is active from its planning on, which may have to wait for the catalog
}

// TestRevoke: what goes on when a right is taken back ends, on every node, and whether or not there are entries. The
// statement that takes the right back may run on another node.
func TestRevoke(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		p := servePeople(t, 3, "anna")
		boss, there := p.as("walle", 0), p.as("walle", 2)
		exec(t, boss, "CREATE STREAM s", "CLAIM STREAM s", "INSERT INTO s VALUES ('a'), ('b')", "GRANT SELECT, INSERT ON s TO anna")
		for _, text := range []string{"TAIL STREAM s", "COPY (TAIL STREAM s FROM 1) TO STDOUT", "SELECT * FROM tail('s')",
			"SELECT * FROM tail('s') UNION ALL SELECT * FROM tail(lower('S'))"} {
			for _, change := range []struct{ revoke, grant string }{
				{"REVOKE SELECT ON s FROM anna", "GRANT SELECT ON s TO anna"},
				{"ALTER STREAM s OWNER TO walle", "ALTER STREAM s OWNER TO anna"},
			} {
				if strings.HasPrefix(change.grant, "ALTER") {
					exec(t, boss, "REVOKE SELECT ON s FROM anna")
				}
				exec(t, boss, change.grant)
				anna, ended := p.as("anna", 2), make(chan string, 1)
				go func() { ended <- run(anna, text) }()
				p.started(there, text[:4])
				exec(t, boss, "GRANT UPDATE ON s TO anna") // wakes the follower, which must go on
				exec(t, boss, change.revoke)
				if got := <-ended; got != "42501 permission denied for table s" {
					t.Errorf("%s after %s: %q", text, change.revoke, got)
				}
			}
			exec(t, boss, "GRANT SELECT ON s TO anna")
		}
	})
}

// TestRevokeSchema fails if a role without USAGE on the schema goes on with what it has begun, or changes its streams.
func TestRevokeSchema(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		p := servePeople(t, 1, "anna")
		boss, anna := p.as("walle", 0), p.as("anna", 0)
		exec(t, boss, "CREATE STREAM s", "ALTER STREAM s OWNER TO anna")
		exec(t, anna, "CLAIM STREAM s", "INSERT INTO s VALUES ('a'), ('b')", "CREATE CONSUMER c ON s", "CLAIM CONSUMER c",
			"PREPARE rows AS SELECT * FROM s", "EXECUTE rows", "DECLARE kept CURSOR WITH HOLD FOR SELECT * FROM s")
		follower, ended := p.as("anna", 0), make(chan string, 1)
		go func() { ended <- run(follower, "TAIL STREAM s") }()
		p.started(boss, "TAIL")
		exec(t, boss, "REVOKE USAGE ON SCHEMA public FROM PUBLIC")
		for _, text := range []string{"FETCH kept", "EXECUTE rows", "INSERT INTO s VALUES ('c')", "RENEW STREAM s",
			"ACK CONSUMER c TO 1", "GRANT SELECT ON s TO PUBLIC", "ALTER STREAM s SET (lease = '3s')", "DROP CONSUMER c",
			"DROP STREAM s CASCADE"} {
			if got := run(anna, text); !strings.HasPrefix(got, "42") {
				t.Errorf("%s: %q", text, got)
			}
		}
		if !t.Failed() {
			if got := <-ended; got != "42501 permission denied for schema public" {
				t.Errorf("the follower ends with %q", got)
			}
		}
	})
}

// TestRevokeCursor: an open cursor, and a portal, show no row after a REVOKE, even if it is in memory already.
func TestRevokeCursor(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		p := servePeople(t, 1, "anna")
		boss, anna := p.as("walle", 0), p.as("anna", 0)
		exec(t, boss, "CREATE STREAM s", "CLAIM STREAM s", "INSERT INTO s VALUES ('a'), ('b'), ('c')", "GRANT SELECT ON s TO anna")
		exec(t, anna, "DECLARE kept CURSOR WITH HOLD FOR SELECT * FROM s", "BEGIN", "DECLARE c CURSOR FOR SELECT * FROM s ORDER BY data", "FETCH c", "FETCH kept", "SAVEPOINT a")
		exec(t, boss, "REVOKE SELECT ON s FROM anna", "GRANT UPDATE ON s TO anna")
		for _, text := range []string{"FETCH c", "FETCH kept", "FETCH PRIOR FROM c"} {
			if got := run(anna, text); got != "42501 permission denied for table s" {
				t.Errorf("%s: %q", text, got)
			}
			exec(t, anna, "ROLLBACK TO a")
		}
	})
}

// TestRevokeAndDrop: a stream that is gone is not free for all who had a cursor.
func TestRevokeAndDrop(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		p := servePeople(t, 1, "anna")
		boss, anna := p.as("walle", 0), p.as("anna", 0)
		exec(t, boss, "CREATE STREAM s", "CLAIM STREAM s", "INSERT INTO s VALUES ('a'), ('b'), ('c')", "GRANT SELECT ON s TO anna")
		exec(t, anna, "DECLARE kept CURSOR WITH HOLD FOR SELECT * FROM s", "FETCH kept")
		exec(t, boss, "REVOKE SELECT ON s FROM anna", "DROP STREAM s")
		if got := run(anna, "FETCH kept"); got != "42501 permission denied for table s" {
			t.Errorf("FETCH: %q", got)
		}
	})
}

// TestRevokeAndRename: a role that may not see a stream any more does not learn its new name from an error.
func TestRevokeAndRename(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		p := servePeople(t, 1, "anna")
		boss, anna := p.as("walle", 0), p.as("anna", 0)
		exec(t, boss, "CREATE STREAM s", "CLAIM STREAM s", "INSERT INTO s VALUES ('a'), ('b')", "RELEASE STREAM s", "GRANT SELECT, INSERT ON s TO anna")
		exec(t, anna, "CLAIM STREAM s", "DECLARE kept CURSOR WITH HOLD FOR SELECT * FROM s", "FETCH kept", "BEGIN", "INSERT INTO s VALUES ('c')")
		exec(t, boss, "REVOKE ALL ON s FROM anna", "ALTER STREAM s RENAME TO secret FORCE")
		for _, text := range []string{"COMMIT", "FETCH kept", "MOVE kept"} {
			if got := run(anna, text); got != "42501 permission denied for table s" {
				t.Errorf("%s: %q", text, got)
			}
		}
	})
}

// TestRevokeRunning: a statement that runs for long must not tell how a stream grows after a REVOKE.
func TestRevokeRunning(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		p := servePeople(t, 1, "anna")
		boss, anna := p.as("walle", 0), p.as("anna", 0)
		exec(t, boss, "CREATE STREAM s", "CLAIM STREAM s", "INSERT INTO s VALUES ('a')")
		for _, asks := range []string{"SELECT count(*) FROM s WHERE entry_id > -i", "SELECT max(entry_id) FROM s WHERE entry_id > -i", "SELECT entry_id FROM walle.verify('s') WHERE i > 0"} {
			exec(t, boss, "GRANT SELECT ON s TO anna")
			ended := make(chan string, 1)
			go func() { ended <- run(anna, "SELECT pg_sleep(0.01), ("+asks+") FROM generate_series(1, 100000) i") }()
			p.started(p.as("walle", 0), "SELECT pg_sleep")
			exec(t, boss, "REVOKE SELECT ON s FROM anna")
			if got := <-ended; got != "42501 permission denied for table s" {
				t.Errorf("%s: %q", asks, got)
			}
		}
		exec(t, boss, "GRANT SELECT ON s TO anna")
		exec(t, anna, "BEGIN", "DECLARE sizes CURSOR FOR SELECT pg_table_size(CASE WHEN i > 0 THEN 's' END::regclass) IS NULL FROM generate_series(1, 10) i", "FETCH sizes")
		exec(t, boss, "REVOKE SELECT ON s FROM anna")
		var hidden bool
		if err := anna.QueryRow(t.Context(), "FETCH sizes").Scan(&hidden); err != nil || !hidden {
			t.Errorf("the size is hidden: %v, %v", hidden, err)
		}
	})
}

// TestRevokeMembership: what a role has begun under another one, as which it may not act any more, ends.
func TestRevokeMembership(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		p := servePeople(t, 1, "anna", "team")
		boss, anna := p.as("walle", 0), p.as("anna", 0)
		exec(t, boss, "CREATE STREAM s WITH (lease = '1s')", "CLAIM STREAM s", "INSERT INTO s VALUES ('a'), ('b'), ('c')", "RELEASE STREAM s",
			"GRANT ALL ON s TO team", "GRANT team TO anna")
		exec(t, anna, "SET ROLE team", "CLAIM STREAM s", "DECLARE kept CURSOR WITH HOLD FOR SELECT * FROM s", "FETCH kept")
		exec(t, boss, "REVOKE team FROM anna")
		for _, text := range []string{"FETCH kept", "SELECT * FROM s", "INSERT INTO s VALUES ('d')"} {
			if got := run(anna, text); got != `42501 role "anna" is not a member of role "team" any more` {
				t.Errorf("%s: %q", text, got)
			}
		}
		exec(t, boss, "CLAIM STREAM s") // once the lease has run out
		exec(t, anna, "RESET ROLE", "SELECT 1")
		if got := run(anna, "FETCH kept"); got != `42501 role "anna" is not a member of role "team" any more` {
			t.Errorf("FETCH after RESET ROLE: %q", got)
		}
	})
}

// TestRevokeWaiting: a CLAIM that waits ends with the right to append.
func TestRevokeWaiting(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		p := servePeople(t, 1, "anna")
		boss, anna := p.as("walle", 0), p.as("anna", 0)
		exec(t, boss, "CREATE STREAM s", "CLAIM STREAM s", "GRANT INSERT ON s TO anna")
		ended := make(chan string, 1)
		go func() { ended <- run(anna, "CLAIM STREAM s") }()
		p.started(p.as("walle", 0), "CLAIM")
		exec(t, boss, "REVOKE INSERT ON s FROM anna")
		if got := <-ended; got != "42501 permission denied for table s" {
			t.Errorf("CLAIM: %q", got)
		}
	})
}

// TestRevokeInsert: a claim ends with the right to append, and what was buffered under it is not appended. Others have
// to wait for the lease: its client may go by valid_ms.
func TestRevokeInsert(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		p := servePeople(t, 3, "anna")
		boss, anna := p.as("walle", 0), p.as("anna", 1)
		exec(t, boss, "CREATE STREAM s WITH (lease = '4s')", "GRANT SELECT, INSERT ON s TO anna")
		exec(t, anna, "CLAIM STREAM s", "INSERT INTO s VALUES ('a')", "BEGIN", "INSERT INTO s VALUES ('b')")
		exec(t, boss, "REVOKE INSERT ON s FROM anna")
		if got := run(boss, "CLAIM STREAM s NOWAIT"); !strings.HasPrefix(got, "55P03") {
			t.Errorf("CLAIM while the lease runs: %q", got)
		}
		if got := run(anna, "COMMIT"); got != "42501 permission denied for table s" {
			t.Errorf("COMMIT: %q", got)
		}
		if got := run(anna, "INSERT INTO s VALUES ('c')"); got != "42501 permission denied for table s" {
			t.Errorf("INSERT: %q", got)
		}
		exec(t, boss, "CLAIM STREAM s")
		eventually(t, boss, "1", "SELECT count(*)::text FROM s")
	})
}

// TestRevokeCopy: a COPY that goes on for long ends, too.
func TestRevokeCopy(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		p := servePeople(t, 1, "anna")
		boss, anna := p.as("walle", 0), p.as("anna", 0)
		exec(t, boss, "CREATE STREAM s", "GRANT INSERT ON s TO anna")
		exec(t, anna, "CLAIM STREAM s")
		input, rows := io.Pipe()
		ended := make(chan error, 1)
		go func() {
			_, err := anna.PgConn().CopyFrom(context.Background(), input, "COPY s FROM STDIN")
			input.CloseWithError(io.ErrClosedPipe)
			ended <- err
		}()
		line := []byte(strings.Repeat("x", 100<<10) + "\n")
		for range 20 {
			if _, err := rows.Write(line); err != nil {
				t.Fatal(err)
			}
		}
		// The rows may all be in the socket's buffers, and a COPY that begins after the REVOKE does not find the stream.
		p.started(boss, "COPY")
		exec(t, boss, "REVOKE INSERT ON s FROM anna")
		for {
			if _, err := rows.Write(line); err != nil {
				break
			}
		}
		wantError(t, "COPY", <-ended, "42501")
		eventually(t, boss, "0", "SELECT count(*)::text FROM s")
	})
}

// TestDropRole: a role that is dropped has no sessions any more.
func TestDropRole(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		p := servePeople(t, 3, "anna")
		boss, idle, busy := p.as("walle", 0), p.as("anna", 1), p.as("anna", 2)
		ended := make(chan string, 1)
		go func() { ended <- run(busy, "SELECT pg_sleep(600)") }()
		p.started(p.as("walle", 2), "SELECT pg_sleep")
		exec(t, boss, "DROP ROLE anna")
		if got := <-ended; got != "42501 the role of this session was dropped" {
			t.Errorf("a statement that was running: %q", got)
		}
		_, err := idle.PgConn().ReceiveMessage(t.Context())
		wantError(t, "an idle session", err, "42501")
	})
}

// TestListenRevoked: notifications end with the right to read, and can begin anew with it.
func TestListenRevoked(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		p := servePeople(t, 1, "anna")
		boss := p.as("walle", 0)
		told := make(chan string, 10)
		anna, err := p.dial(p.secureDSN(p.ca, "anna", "user.anna"), func(config *pgx.ConnConfig) {
			config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { told <- n.Code + " " + n.Message }
		})
		if err != nil {
			t.Fatal(err)
		}
		defer anna.Close(t.Context())
		notified := func(want string) {
			t.Helper()
			if n, err := anna.WaitForNotification(t.Context()); err != nil || n.Payload != want {
				t.Fatalf("%+v, %v, want %s", n, err, want)
			}
		}
		exec(t, boss, "CREATE STREAM s", "CLAIM STREAM s", "GRANT SELECT ON s TO anna")
		exec(t, anna, "LISTEN s")
		exec(t, boss, "INSERT INTO s VALUES ('a')")
		notified("1")
		exec(t, boss, "REVOKE SELECT ON s FROM anna")
		for len(told) == 0 {
			exec(t, anna, "SELECT 1")
		}
		if got := <-told; got != "42501 permission denied for table s" {
			t.Errorf("told %q", got)
		}
		var listening int
		if err := anna.QueryRow(t.Context(), "SELECT count(*) FROM pg_listening_channels()").Scan(&listening); err != nil || listening > 0 {
			t.Errorf("%d channels are left: %v", listening, err)
		}
		exec(t, boss, "INSERT INTO s VALUES ('b')", "GRANT SELECT ON s TO anna")
		exec(t, anna, "LISTEN s")
		exec(t, boss, "INSERT INTO s VALUES ('c')")
		notified("3")
	})
}

// A client's own name stands for walle only until a role has that name. Then SET ROLE must not leave it a superuser.
func TestSetRoleToOwnName(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		app := serve(t, 1).connect(0)
		exec(t, app, "SET ROLE app", "CREATE ROLE app", "SET ROLE app")
		_, err := app.Exec(t.Context(), "CREATE STREAM s")
		wantError(t, "a statement that the role app may not run", err, "42501")
		exec(t, app, "RESET ROLE")
		_, err = app.Exec(t.Context(), "SET SESSION AUTHORIZATION app")
		wantError(t, "the session's own name", err, "0A000")
		exec(t, app, "CREATE ROLE other", "SET SESSION AUTHORIZATION other", "RESET SESSION AUTHORIZATION",
			"CREATE STREAM s", "SET ROLE app", "DISCARD ALL", "CREATE STREAM t")
	})
}
