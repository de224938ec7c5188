package pgfront_test

import (
	"net"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/pgfront"
)

// TestSlots: connections on which nothing is said take the slots of others. A client that
// finds none is told so, the operator gets in, and so does a request to cancel.
func TestSlots(t *testing.T) {
	s := serve(t, 1, func(c *pgfront.Config) { c.Reserved = 2 })
	busy := s.connect(0)
	cancelled := make(chan error, 1)
	go func() {
		_, err := busy.Exec(t.Context(), "SELECT pg_sleep(100)")
		cancelled <- err
	}()
	silent := s.silent(17)
	for range 100 { // more than the overflow holds
		_, err := s.dial(s.dsn(0))
		wantError(t, "a client without a slot", err, "53300")
	}
	asOperator := func(c *pgx.ConnConfig) { c.User = "postgres" }
	operator := s.connect(0, asOperator)
	s.connect(0, asOperator)
	_, err := s.dial("postgres://postgres@" + s.addrs[0] + "/walle?sslmode=disable")
	wantError(t, "an operator without a slot", err, "53300")
	eventually(t, operator, "1", "SELECT count(*)::text FROM walle.sessions WHERE statement LIKE '%pg_sleep%' AND pid <> pg_backend_pid()")
	if err := busy.PgConn().CancelRequest(t.Context()); err != nil {
		t.Fatal(err)
	}
	wantError(t, "a cancelled statement", <-cancelled, "57014")

	for _, conn := range silent[:3] { // two slots are the operator's
		conn.Close()
	}
	deadline := time.After(10 * time.Second)
	for {
		conn, err := s.dial(s.dsn(0))
		if err == nil {
			conn.Close(t.Context())
			return
		}
		select {
		case <-deadline:
			t.Fatal(err)
		default:
		}
	}
}

// silent opens connections and says nothing on them.
func (s *served) silent(n int) (conns []net.Conn) {
	for range n {
		conn, err := net.Dial("tcp", s.addrs[0])
		if err != nil {
			s.t.Fatal(err)
		}
		s.t.Cleanup(func() { conn.Close() })
		conns = append(conns, conn)
	}
	return conns
}
