package login_test

import (
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/certs"
	"github.com/walle-log/walle/certs/certstest"
	"github.com/walle-log/walle/pgfront/login"
	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
)

// TestTLSRefused: a client that has no right to a role does not get in, and is told what to do.
func TestTLSRefused(t *testing.T) {
	s, ca := serveTLS(t)
	other := certstest.New(t)
	other.Add(certs.User, "app")
	ca.AddAt(certs.User, "old", time.Now().Add(-3*365*24*time.Hour))
	ca.Add(certs.User, "ghost")
	ca.AddAt(certs.User, "future", time.Now().Add(48*time.Hour))
	foreign := strings.ReplaceAll(s.secureDSN(other, "app", "user.app"), "ca.crt", "none.crt")
	foreign = strings.ReplaceAll(foreign, filepath.Join(other.Dir, "none.crt"), filepath.Join(ca.Dir, "ca.crt"))
	for _, test := range []struct{ who, dsn, code, says string }{
		{"a client without TLS", s.dsn(), "28000", "sslmode=verify-full"},
		{"a client without a certificate", strings.ReplaceAll(s.dsn(), "disable", "require"), "28P01", ""},
		{"another role", s.secureDSN(ca, "root", "user.app"), "28P01", `for the role "app"`},
		{"a node", s.secureDSN(ca, "n1", "node.n1"), "28000", "but for a node"},
		{"an expired certificate", s.secureDSN(ca, "old", "user.old"), "28000", "has expired"},
		{"a certificate of the future", s.secureDSN(ca, "future", "user.future"), "28000", "not valid before"},
		{"a certificate of another CA", foreign, "28000", "not a CA of this cluster"},
		{"a role that does not exist", s.secureDSN(ca, "ghost", "user.ghost"), "28000", ""},
	} {
		_, err := pgx.Connect(t.Context(), test.dsn)
		wantError(t, test.who, err, test.code)
		var told *pgconn.PgError
		if errors.As(err, &told) && !strings.Contains(told.Detail+told.Hint, test.says) {
			t.Errorf("%s is told %+v, without %q", test.who, told, test.says)
		}
	}
	if _, err := pgx.Connect(t.Context(), s.secureDSN(other, "app", "user.app")); err == nil || !strings.Contains(err.Error(), "certificate signed by unknown authority") {
		t.Errorf("a client with another CA: %v", err)
	}
}

// TestAcceptInsecure: while a cluster changes to TLS, clients that have not changed are let in, and are counted.
func TestAcceptInsecure(t *testing.T) {
	s, ca := serveTLS(t, func(c *login.Config) { c.AcceptInsecure = true })
	s.connect(s.dsn())
	s.connect(strings.ReplaceAll(s.dsn(), "disable", "require"))
	if n := s.auth.Insecure(); n != 2 {
		t.Errorf("%d insecure sessions, want 2", n)
	}
	s.connect(s.secureDSN(ca, "app", "user.app"))
	if n := s.auth.Insecure(); n != 2 {
		t.Errorf("a client with a certificate counts as insecure: %d", n)
	}
	// Once a role has a password, its clients with TLS use it.
	s.catalog.AddRole(t, "anna", "secret", rights.RoleOptions{Set: rights.Login})
	conn, err := pgx.Connect(t.Context(), s.passwordDSN(ca, "anna", "secret")+"&channel_binding=require")
	if err != nil {
		t.Fatal(err)
	}
	conn.Close(t.Context())
	_, err = pgx.Connect(t.Context(), s.passwordDSN(ca, "anna", "wrong"))
	wantError(t, "a wrong password", err, "28P01")
	if n := s.auth.Insecure(); n != 2 {
		t.Errorf("a client with a password counts as insecure: %d", n)
	}
	// Without TLS, only a client that gets in is counted.
	_, err = pgx.Connect(t.Context(), s.dsn()+"&user=anna&password=wrong")
	wantError(t, "a wrong password without TLS", err, "28P01")
	s.connect(s.dsn() + "&user=anna&password=secret")
	if n := s.auth.Insecure(); n != 3 {
		t.Errorf("%d insecure sessions, want 3", n)
	}
}

// TestAcceptInsecureBadCertificate: a certificate that a strict node would refuse counts as none, and its client as insecure.
func TestAcceptInsecureBadCertificate(t *testing.T) {
	s, ca := serveTLS(t, func(c *login.Config) { c.AcceptInsecure = true })
	s.catalog.AddRole(t, "anna", "secret", rights.RoleOptions{Set: rights.Login})
	crt, key := certstest.New(t).Add(certs.User, "anna")
	unrelated := "&sslcert=" + crt + "&sslkey=" + key
	_, err := pgx.Connect(t.Context(), s.passwordDSN(ca, "anna", "wrong")+unrelated)
	wantError(t, "a wrong password", err, "28P01")
	s.connect(s.passwordDSN(ca, "anna", "secret") + unrelated)
	if n := s.auth.Insecure(); n != 1 {
		t.Errorf("%d insecure sessions, want 1", n)
	}
}

// TestRelayedGetsNoMore fails if a client that comes through another cluster, or only says so, gets past a password.
func TestRelayedGetsNoMore(t *testing.T) {
	s, ca := serveTLS(t, func(c *login.Config) { c.AcceptInsecure, c.AdmitLocalWalle = true, true })
	s.catalog.SetPassword(t, "walle", "secret")
	const relayed = "&_pq_.walle_cluster=0000000000000001"
	for _, dsn := range []string{s.dsn() + "&user=walle", s.passwordDSN(ca, "walle", ""), s.secureDSN(ca, "walle", "node.n1")} {
		_, err := pgx.Connect(t.Context(), dsn+relayed+"&password=wrong")
		wantError(t, dsn, err, "28P01")
		s.connect(dsn + relayed + "&password=secret")
	}
}

// TestDirectTLS: libpq 17 can begin with TLS, which needs ALPN.
func TestDirectTLS(t *testing.T) {
	s, ca := serveTLS(t)
	pair, err := tls.LoadX509KeyPair(filepath.Join(ca.Dir, "user.app.crt"), filepath.Join(ca.Dir, "user.app.key"))
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		protocols []string
		want      string
	}{{[]string{"postgresql"}, "*pgproto3.AuthenticationOk"}, {nil, "ALPN"}, {[]string{"h2"}, "no application protocol"}} {
		conn, err := tls.Dial("tcp", s.addr, &tls.Config{InsecureSkipVerify: true, NextProtos: test.protocols, Certificates: []tls.Certificate{pair}})
		got := fmt.Sprint(err)
		if err == nil {
			got = startSession(t, conn)
			conn.Close()
		}
		if !strings.Contains(got, test.want) {
			t.Errorf("direct TLS with ALPN %q: %s, want %s", test.protocols, got, test.want)
		}
	}
}

// startSession says who the client is, and returns the node's answer.
func startSession(t *testing.T, conn net.Conn) string {
	t.Helper()
	front := pgproto3.NewFrontend(conn, conn)
	front.Send(&pgproto3.StartupMessage{ProtocolVersion: pgproto3.ProtocolVersionNumber, Parameters: map[string]string{"user": "app", "database": "walle"}})
	if err := front.Flush(); err != nil {
		t.Fatal(err)
	}
	answer, err := front.Receive()
	if err != nil {
		t.Fatal(err)
	}
	if refused, ok := answer.(*pgproto3.ErrorResponse); ok {
		return refused.Message
	}
	return fmt.Sprintf("%T", answer)
}

var sslRequest = binary.BigEndian.AppendUint32([]byte{0, 0, 0, 8}, 80877103)

// TestPlainBytesBeforeTLS: what is sent ahead of the handshake must not count as sent within it.
func TestPlainBytesBeforeTLS(t *testing.T) {
	s, _ := serveTLS(t)
	conn, err := net.Dial("tcp", s.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := conn.Write(append(sslRequest, "Q\x00\x00\x00\x04"...)); err != nil {
		t.Fatal(err)
	}
	answer, err := io.ReadAll(conn)
	if err != nil || !bytes.HasPrefix(answer, []byte("E")) || !bytes.Contains(answer, []byte("unencrypted data after SSL request")) {
		t.Errorf("%q, %v", answer, err)
	}
}

// TestHalfOpen_Slow: clients that begin a handshake and say no more keep no others out, however many they are.
func TestHalfOpen_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	s, ca := serveTLS(t)
	for range 25 { // the node takes 20 connections
		conn, err := net.Dial("tcp", s.addr)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := conn.Write(sslRequest); err != nil {
			t.Fatal(err)
		}
	}
	s.connect(s.secureDSN(ca, "app", "user.app"))
}

// TestOpenSSL_Slow: what libpq does through OpenSSL works with both ways to begin, and the node's name is checked.
func TestOpenSSL_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	openssl := installed.Program(t, "openssl")
	s, ca := serveTLS(t)
	for _, test := range []struct{ begin, host, want string }{
		{"-starttls postgres", "127.0.0.1", "Verify return code: 0 (ok)"},
		{"-alpn postgresql", "127.0.0.1", "ALPN protocol: postgresql"},
		{"-starttls postgres", "10.9.8.7", "IP address mismatch"},
		{"-starttls postgres -tls1_1 -cipher DEFAULT@SECLEVEL=0", "127.0.0.1", "alert protocol version"}, // else it may not even try
	} {
		args := "s_client -connect " + s.addr + " -verify_ip " + test.host + " -CAfile " + filepath.Join(ca.Dir, "ca.crt") + " " + test.begin
		out, _ := exec.Command(openssl, strings.Fields(args)...).CombinedOutput()
		if !strings.Contains(string(out), test.want) {
			t.Errorf("openssl %s: no %q in:\n%s", args, test.want, out)
		}
	}
}

// TestPsqlTLS_Slow: psql takes the certificates as they are, and shows why it is refused.
func TestPsqlTLS_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	psql := installed.Client(t, "psql")
	s, ca := serveTLS(t)
	run := func(dsn string) string {
		out, _ := exec.Command(psql, "-X", "-d", dsn, "-c", `\conninfo`).CombinedOutput()
		return string(out)
	}
	if out := run(s.secureDSN(ca, "app", "user.app")); !strings.Contains(out, "TLSv1.3") {
		t.Error(out)
	}
	if out := run(s.dsn()); !strings.Contains(out, "sslmode=verify-full") {
		t.Error(out)
	}
	other := certstest.New(t)
	other.Add(certs.User, "app")
	if out := run(s.secureDSN(other, "app", "user.app")); !strings.Contains(out, "certificate verify failed") {
		t.Error(out)
	}
}
