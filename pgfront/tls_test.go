package pgfront_test

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/certs"
	"github.com/walle-log/walle/certs/certstest"
	"github.com/walle-log/walle/pgfront"
)

// serveTLS starts a node with certificates, and makes the role app and a certificate for it.
func serveTLS(t testing.TB, options ...func(*pgfront.Config)) (*served, *certstest.CA) {
	ca := certstest.New(t)
	ca.Add(certs.Node, "n1")
	ca.Add(certs.User, "app")
	options = append([]func(*pgfront.Config){func(c *pgfront.Config) { c.Certificates = ca.Open("n1") }}, options...)
	s := serve(t, 1, options...)
	addRole(t, s.catalogs[0], "app", "", rights.RoleOptions{Set: rights.Login | rights.Superuser})
	return s, ca
}

// secureDSN is for a client that checks the certificate of the node, and presents its own.
func (s *served) secureDSN(ca *certstest.CA, role, file string) string {
	path := func(name string) string { return filepath.Join(ca.Dir, name) }
	return fmt.Sprintf("postgres://%s@%s/walle?sslmode=verify-full&sslrootcert=%s&sslcert=%s&sslkey=%s",
		role, s.addrs[0], path("ca.crt"), path(file+".crt"), path(file+".key"))
}

func (s *served) connectSecurely(ca *certstest.CA) *pgx.Conn {
	s.t.Helper()
	conn, err := s.dial(s.secureDSN(ca, "app", "user.app"))
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { conn.Close(context.Background()) })
	return conn
}

// TestTLS: a session with TLS does all that one without does, also where reads are interrupted.
func TestTLS(t *testing.T) {
	s, ca := serveTLS(t)
	conn := s.connectSecurely(ca)
	large := bytes.Repeat([]byte("0123456789"), 300_000)
	exec(t, conn, "CREATE STREAM s", "CLAIM STREAM s")
	if _, err := conn.Exec(t.Context(), "INSERT INTO s (data) VALUES ($1)", large); err != nil {
		t.Fatal(err)
	}
	var got []byte
	// The session reads ahead while the statement runs, which a deadline ends.
	if err := conn.QueryRow(t.Context(), "SELECT data FROM s, pg_sleep(0.1)").Scan(&got); err != nil || !bytes.Equal(got, large) {
		t.Fatalf("%d bytes of %d: %v", len(got), len(large), err)
	}

	var seen string
	if err := conn.QueryRow(t.Context(), "SELECT current_setting('ssl') || ' ' || ssl || ' ' || version || ' ' || cipher FROM pg_stat_ssl WHERE pid = pg_backend_pid()").Scan(&seen); err != nil || !strings.HasPrefix(seen, "on true TLSv1.3 TLS_") {
		t.Errorf("pg_stat_ssl shows %q: %v", seen, err)
	}

	cancelled := make(chan error, 1)
	go func() {
		_, err := conn.Exec(context.Background(), "SELECT pg_sleep(600)")
		cancelled <- err
	}()
	watcher := s.connectSecurely(ca)
	eventually(t, watcher, "1", "SELECT count(*)::text FROM walle.sessions WHERE statement LIKE '%(600)'")
	if err := conn.PgConn().CancelRequest(t.Context()); err != nil {
		t.Fatal(err)
	}
	wantError(t, "a cancelled statement", <-cancelled, "57014")

	// libpq before version 17 cancels without TLS.
	go func() {
		_, err := conn.Exec(context.Background(), "SELECT pg_sleep(601)")
		cancelled <- err
	}()
	eventually(t, watcher, "1", "SELECT count(*)::text FROM walle.sessions WHERE statement LIKE '%(601)'")
	plain, err := net.Dial("tcp", s.addrs[0])
	if err != nil {
		t.Fatal(err)
	}
	defer plain.Close()
	request, err := (&pgproto3.CancelRequest{ProcessID: conn.PgConn().PID(), SecretKey: conn.PgConn().SecretKey()}).Encode(nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := plain.Write(request); err != nil {
		t.Fatal(err)
	}
	wantError(t, "a statement cancelled without TLS", <-cancelled, "57014")

	exec(t, conn, "SET idle_session_timeout = '50ms'")
	_, err = conn.PgConn().ReceiveMessage(t.Context())
	wantError(t, "an idle session", err, "57P05")
}

// A record of more than 8 KiB can make libpq's asynchronous interface hang.
func TestTLSRecordsAreSmall(t *testing.T) {
	s, ca := serveTLS(t)
	conn := rawConn(t, s.connectSecurely(ca))
	client := pgproto3.NewFrontend(conn, conn)
	client.Send(&pgproto3.Query{String: "SELECT repeat('x', 1000) FROM generate_series(1, 500)"})
	if err := client.Flush(); err != nil {
		t.Fatal(err)
	}
	buf := make([]byte, 1<<16)
	for total := 0; total < 500_000; {
		n, err := conn.Read(buf) // returns one record
		if err != nil || n > 8<<10 {
			t.Fatalf("a record has %d bytes: %v", n, err)
		}
		total += n
	}
}
