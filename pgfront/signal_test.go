package pgfront_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/walle-log/walle/certs"
	"github.com/walle-log/walle/certs/certstest"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/pgfront"
)

// TestClusterSessions: an operator lists and ends a role's sessions on all nodes, which releases no claim, and hears of
// a node that does not answer.
func TestClusterSessions(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 3)
		var warnings []string
		operator := s.connect(0, func(c *pgx.ConnConfig) {
			c.User = "walle"
			c.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { warnings = append(warnings, n.Message) }
		})
		apps := []*pgx.Conn{s.connect(0), s.connect(1), s.connect(2)}
		exec(t, apps[1], "CREATE STREAM s WITH (lease = '1h')", "CLAIM STREAM s")
		const ofApp = " FROM walle.cluster_sessions WHERE user_name = 'app'"
		eventually(t, operator, "n1 n2 n3", "SELECT string_agg(node, ' ')"+ofApp)
		eventually(t, operator, "n1", "SELECT string_agg(node, ' ') FROM walle.sessions WHERE user_name = 'app'")

		cancelled := make(chan error, 1)
		go func() {
			_, err := apps[2].Exec(t.Context(), "SELECT pg_sleep(600)")
			cancelled <- err
		}()
		eventually(t, operator, "1", "SELECT count(pg_cancel_backend(pid))::text"+ofApp+" AND statement LIKE '%(600)'")
		wantError(t, "a statement that another node has cancelled", <-cancelled, "57014")

		stranger := s.connect(0, func(c *pgx.ConnConfig) { c.User = "ben" })
		_, err := stranger.Exec(t.Context(), "SELECT pg_terminate_backend($1)", apps[1].PgConn().PID())
		wantError(t, "another user's signal", err, "42501")
		eventually(t, operator, "3", "SELECT (count(*) FILTER (WHERE pg_terminate_backend(pid)))::text"+ofApp)
		for _, app := range apps {
			_, err := app.PgConn().ReceiveMessage(t.Context())
			wantError(t, "a terminated session", err, "57P01")
		}
		eventually(t, operator, "0", "SELECT count(*)::text"+ofApp)
		_, err = operator.Exec(t.Context(), "CLAIM STREAM s NOWAIT")
		wantError(t, "a claim within the lease of a terminated session", err, "55P03")

		far := s.connect(2)
		warnings = nil
		s.nodes.Nodes[2].Calls.HandleBytes("sessions", func(context.Context, []byte) ([]byte, error) { return nil, errors.New("cut off") })
		exec(t, operator, "SELECT * FROM walle.cluster_sessions")
		eventually(t, operator, "false", fmt.Sprintf("SELECT pg_terminate_backend(%d)::text", far.PgConn().PID()))
		for _, want := range []string{"its sessions are not listed", "the session with PID"} {
			if all := strings.Join(warnings, "\n"); !strings.Contains(all, `node "n3" does not answer: `+want) {
				t.Errorf("no warning with %q in:\n%s", want, all)
			}
		}
	})
}

// TestTerminateStuckSession: a client must not keep its session, and so its claims, by not reading.
func TestTerminateStuckSession(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 1)
		operator, stuck := s.connect(0), s.connect(0).PgConn()
		stuck.Frontend().Send(&pgproto3.Query{String: "SELECT repeat('x', 50000000)"})
		if err := stuck.Frontend().Flush(); err != nil {
			t.Fatal(err)
		}
		if _, err := stuck.Conn().Read(make([]byte, 1)); err != nil { // the write has begun, and cannot end
			t.Fatal(err)
		}
		exec(t, operator, fmt.Sprintf("SELECT pg_terminate_backend(%d)", stuck.PID()))
		eventually(t, operator, "1", "SELECT count(*)::text FROM walle.sessions")
	})
}

// TestRetiredCA: a session ends when the CA of its certificate leaves ca.crt, and the others go on.
func TestRetiredCA(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		var files *certs.Directory
		s, ca := serveTLS(t, func(c *pgfront.Config) { files = c.Certificates })
		old := certstest.New(t)
		old.Add(certs.User, "app")
		old.Trust(ca)
		ca.Trust(old)
		files.Refresh(time.Now())
		stolen, renewed := s.connectSecurely(old), s.connectSecurely(ca)
		ca.Trust()
		files.Refresh(time.Now())
		_, err := stolen.PgConn().ReceiveMessage(t.Context())
		wantError(t, "a session of the old CA", err, "57P01")
		if !strings.Contains(fmt.Sprint(err), "no longer trusted") {
			t.Error(err)
		}
		exec(t, renewed, "SELECT 1")
	})
}
