package pgfront_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/engine/enginetest"
)

// wantNotification fails unless the next notification of each session has a payload.
func wantNotification(t *testing.T, payload string, conns ...*pgx.Conn) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for i, conn := range conns {
		if n, err := conn.WaitForNotification(ctx); err != nil || n.Payload != payload {
			t.Fatalf("listener %d: %+v, %v; want %s", i, n, err, payload)
		}
	}
}

// wantWriter is like wantNotification, but ignores the term: while members change, it may rise before it is reported.
func wantWriter(t *testing.T, payload string, conns ...*pgx.Conn) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	_, writer, _ := strings.Cut(payload, ",")
	for i, conn := range conns {
		if n, err := conn.WaitForNotification(ctx); err != nil || !strings.HasSuffix(n.Payload, writer) {
			t.Fatalf("listener %d: %+v, %v; want %s", i, n, err, payload)
		}
	}
}

// TestListenWriter fails if a listener, on a node with a replica or without, misses a change of the writer, or is told
// of something that is none.
func TestListenWriter(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 3)
		first, second, rival := s.connect(0), s.connect(1), s.connect(1)
		name := strings.Repeat("s", 63) // with "writer:" it is longer than PostgreSQL's names
		on := func(conn *pgx.Conn, format string) { t.Helper(); exec(t, conn, fmt.Sprintf(format, name)) }
		claim := func(conn *pgx.Conn, node, options string) (payload string) {
			t.Helper()
			var term int64
			var writer string
			row := conn.QueryRow(t.Context(), "CLAIM STREAM "+name+" WITH ("+options+")")
			if err := row.Scan(nil, &term, &writer, nil, nil, nil); err != nil {
				t.Fatal(err)
			}
			return fmt.Sprintf(`{"term":%d,"writer":%q,"node":%q}`, term, writer, node)
		}
		on(first, "CREATE STREAM %s WITH (members = 'n1,n2', lease = '1h')")
		listeners := []*pgx.Conn{s.connect(1), s.connect(2)}
		on(listeners[0], `LISTEN "writer:%s"`)
		wantNotification(t, "{}", listeners[0])

		anna := claim(first, "n1", `writer = 'an"na', token = 't', attempt = 1`)
		on(listeners[1], `LISTEN "writer:%s"`)
		wantNotification(t, anna, listeners...)

		// Neither a claim that fails nor a rise is a change, and a move has no gap.
		_, err := rival.Exec(t.Context(), "CLAIM STREAM "+name+" NOWAIT")
		wantError(t, "a rival's claim", err, "55P03")
		on(rival, "ALTER STREAM %s SET (members = 'n1')")
		wantWriter(t, claim(second, "n2", "writer = 'moved', token = 't', attempt = 2"), listeners...)
		on(second, "RELEASE STREAM %s")
		wantNotification(t, "{}", listeners...)

		// A client may have the name of the nodes' own claims. The listeners stay with a stream that is renamed.
		wantWriter(t, claim(rival, "n2", "writer = 'resolver'"), listeners...)
		on(rival, "ALTER STREAM %s RENAME TO other")
		exec(t, rival, "DROP STREAM other")
		wantNotification(t, "{}", listeners...)
	})
}

// TestListenWriterExpiry fails if a listener does not hear that a lease has expired, or
// the wrong channel or role is served.
func TestListenWriterExpiry(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s := serve(t, 1)
		writer, listener := s.connect(0), s.connect(0)
		exec(t, writer, "CREATE STREAM s", "CLAIM STREAM s WITH (renew = 'client', lease = '100ms')")
		exec(t, listener, `LISTEN "writer:s"`)
		for payload := ""; payload != "{}"; { // on a slow machine the lease is over before LISTEN
			n, err := listener.WaitForNotification(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			payload = n.Payload
		}

		// A stream with the channel's very name comes first.
		exec(t, writer, `CREATE STREAM "writer:s"`, `CLAIM STREAM "writer:s"`)
		exec(t, listener, `LISTEN "writer:s"`)
		exec(t, writer, `INSERT INTO "writer:s" VALUES ('x')`)
		wantNotification(t, "1", listener)

		exec(t, listener, "CREATE ROLE blind", "GRANT INSERT ON s TO blind", "ALTER STREAM s RENAME TO t FORCE", "SET ROLE blind")
		_, err := listener.Exec(t.Context(), `LISTEN "writer:t"`)
		wantError(t, "LISTEN without the right to read", err, "42501")
	})
}
