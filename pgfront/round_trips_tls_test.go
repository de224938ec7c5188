package pgfront_test

import (
	"bytes"
	"context"
	"net"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/certs"
	"github.com/walle-log/walle/certs/certstest"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/pgfront"
)

// corkedConn holds its writes back until the next read, so that they arrive together.
type corkedConn struct {
	net.Conn
	unsent bytes.Buffer
}

func (c *corkedConn) Write(p []byte) (int, error) { return c.unsent.Write(p) }

func (c *corkedConn) Read(p []byte) (int, error) {
	if _, err := c.unsent.WriteTo(c.Conn); err != nil {
		return 0, err
	}
	return c.Conn.Read(p)
}

func corked(config *pgx.ConnConfig) {
	dial := config.DialFunc
	config.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		return &corkedConn{Conn: conn}, err
	}
}

// INSERTs that arrive together must share their round trip even if they are in separate TLS records, as with libpq.
func TestRoundTripsWithTLS(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		ca := certstest.New(t)
		ca.Add(certs.Node, "n1")
		ca.Add(certs.User, "app")
		s := serve(t, 3, func(c *pgfront.Config) { c.Certificates = ca.Open("n1") })
		addRole(t, s.catalogs[0], "app", "", rights.RoleOptions{Set: rights.Login | rights.Superuser})
		exec(t, s.connectSecurely(ca),
			"CREATE STREAM s (n int PRIMARY KEY) WITH (writers = 'any', lease = '1min')", "INSERT INTO s VALUES (0)")
		conn, err := s.dial(strings.Replace(s.secureDSN(ca, "app", "user.app"), s.addrs[0], s.addrs[1], 1), corked)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close(t.Context())
		// A node cannot poll a connection in a bubble. The long statement makes the buffer of TLS grow, so that the
		// whole batch waits there.
		exec(t, conn, "BEGIN"+strings.Repeat(" ", 200_000), "INSERT INTO s VALUES (1)")
		s.nodes.Separate(roundTrip)

		messages, wire := executeMany("INSERT INTO s VALUES ($1)", 100), conn.PgConn().Frontend()
		last := len(messages) - 1
		for _, m := range messages[:last] {
			wire.Send(m)
			if err := wire.Flush(); err != nil {
				t.Fatal(err)
			}
		}
		tripCounter{t, conn}.send(1, messages[last])
	})
}
