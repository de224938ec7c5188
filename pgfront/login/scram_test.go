package login_test

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/pgfront/login"
	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
)

// TestPassword: a role's password lets its clients in, and nothing else does. What is wrong is told only to who has the
// right password.
func TestPassword(t *testing.T) {
	t.Parallel()
	s, ca := serveTLS(t)
	canLogin := rights.RoleOptions{Set: rights.Login}
	s.catalog.AddRole(t, "anna", "secret", canLogin)
	s.catalog.AddRole(t, "Ünal, =1", "sécrêt Ⅸ", canLogin)
	s.catalog.AddRole(t, "none", "", canLogin)
	s.catalog.AddRole(t, "group", "secret", rights.RoleOptions{})
	s.catalog.AddRole(t, "old", "secret", rights.RoleOptions{Set: rights.Login, ValidUntil: &rights.Expiry{Set: true, At: 1}})
	for _, test := range []struct{ role, secret, code, message string }{
		{"anna", "secret", "", ""},
		{"%C3%9Cnal,%20=1", "s%C3%A9cr%C3%AAt%20IX", "", ""}, // IX is what SASLprep makes of the number Ⅸ
		{"anna", "Secret", "28P01", `password authentication failed for user "anna"`},
		{"anna", "", "28P01", `password authentication failed for user "anna"`},
		{"nobody", "secret", "28P01", `password authentication failed for user "nobody"`},
		{"none", "secret", "28P01", `password authentication failed for user "none"`},
		{"none", "", "28P01", `password authentication failed for user "none"`},
		{"old", "secret", "28P01", `password authentication failed for user "old"`},
		{"group", "wrong", "28P01", `password authentication failed for user "group"`},
		{"group", "secret", "28000", `role "group" is not permitted to log in`},
	} {
		conn, err := pgx.Connect(t.Context(), s.passwordDSN(ca, test.role, test.secret))
		if err == nil {
			conn.Close(t.Context())
		}
		var told *pgconn.PgError
		switch errors.As(err, &told); {
		case test.code == "" && err != nil:
			t.Errorf("%s with %q: %v", test.role, test.secret, err)
		case test.code != "" && (told == nil || told.Code != test.code || told.Message != test.message || told.Detail != ""):
			t.Errorf("%s with %q: %v, want %s", test.role, test.secret, err, test.message)
		}
	}
}

// A stored verifier of the empty password, as release 0.11 accepted it, must admit no client on either port.
func TestStoredEmptyPassword(t *testing.T) {
	s, ca := serveTLS(t)
	s.catalog.AddRole(t, "anna", "", rights.RoleOptions{Set: rights.Login})
	s.catalog.SetPassword(t, "anna", "")
	_, err := pgx.Connect(t.Context(), s.passwordDSN(ca, "anna", ""))
	if told, ok := errors.AsType[*pgconn.PgError](err); !ok || told.Code != "28P01" {
		t.Errorf("SQL: %v, want 28P01", err)
	}
	from := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}
	if _, err := s.auth.CheckBasic(t.Context(), from, true, "anna", ""); !login.IsWrongPassword(err) {
		t.Errorf("HTTP: %v, want 28P01", err)
	}
	s.catalog.SetPassword(t, "anna", "secret")
	if _, err := s.auth.CheckBasic(t.Context(), from, true, "anna", "secret"); err != nil {
		t.Errorf("with a new password: %v", err)
	}
}

// TestPasswordBinding: with channel binding, a proxy between client and node cannot use the password.
func TestPasswordBinding(t *testing.T) {
	s, ca := serveTLS(t)
	s.catalog.AddRole(t, "anna", "secret", rights.RoleOptions{Set: rights.Login})
	for _, binding := range []string{"require", "prefer", "disable"} {
		conn, err := pgx.Connect(t.Context(), s.passwordDSN(ca, "anna", "secret")+"&channel_binding="+binding)
		if err != nil {
			t.Errorf("with channel_binding=%s: %v", binding, err)
			continue
		}
		conn.Close(t.Context())
	}
	for _, test := range []struct{ mechanism, first, want string }{
		{"SCRAM-SHA-256", "y,,n=,r=abc", "SCRAM channel binding negotiation error"},
		{"SCRAM-SHA-256-PLUS", "n,,n=,r=abc", "does not fit the mechanism"},
		{"SCRAM-SHA-256", "p=tls-server-end-point,,n=,r=abc", "does not fit the mechanism"},
		{"SCRAM-SHA-256-PLUS", "p=tls-unique,,n=,r=abc", "malformed SCRAM message"},
		{"SCRAM-SHA-1", "n,,n=,r=abc", "invalid SASL authentication mechanism"},
		{"SCRAM-SHA-256", "n,a=root,n=,r=abc", "authorization identity is not supported"},
		{"SCRAM-SHA-256", "n,,", "malformed SCRAM message"},
		{"SCRAM-SHA-256", "", "malformed SCRAM message"},
	} {
		front := s.beginSASL("anna")
		front.Send(&pgproto3.SASLInitialResponse{AuthMechanism: test.mechanism, Data: []byte(test.first)})
		if got := answerTo(t, front); !strings.Contains(got, test.want) {
			t.Errorf("%s with %q: %s, want %s", test.mechanism, test.first, got, test.want)
		}
	}
}

// TestUnknownRole: the first answer must not tell whether a role exists: its salt is always the same.
func TestUnknownRole(t *testing.T) {
	s, _ := serveTLS(t)
	s.catalog.AddRole(t, "anna", "secret", rights.RoleOptions{Set: rights.Login})
	salt := func(role string) string {
		front := s.beginSASL(role)
		front.Send(&pgproto3.SASLInitialResponse{AuthMechanism: "SCRAM-SHA-256", Data: []byte("n,,n=,r=abc")})
		_, salt, _ := strings.Cut(answerTo(t, front), ",")
		return salt
	}
	for _, role := range []string{"anna", "nobody"} {
		first, second := salt(role), salt(role)
		if first != second || len(first) != len("s=ID9Sju+MScNyH9BIzqXQOw==,i=4096") {
			t.Errorf("the salts of %s are %q and %q", role, first, second)
		}
	}
	if salt("nobody") == salt("somebody") {
		t.Error("roles that do not exist have the same salt")
	}
}

// beginSASL connects, and reads up to the list of mechanisms.
func (s *served) beginSASL(role string) *pgproto3.Frontend {
	s.t.Helper()
	conn := s.dialTLS()
	front := pgproto3.NewFrontend(conn, conn)
	front.Send(&pgproto3.StartupMessage{ProtocolVersion: pgproto3.ProtocolVersionNumber, Parameters: map[string]string{"user": role, "database": "walle"}})
	if got := answerTo(s.t, front); got != "SCRAM-SHA-256-PLUS SCRAM-SHA-256" {
		s.t.Fatalf("the mechanisms are %s", got)
	}
	return front
}

// answerTo sends what front has, and returns the essence of the answer.
func answerTo(t testing.TB, front *pgproto3.Frontend) string {
	t.Helper()
	if err := front.Flush(); err != nil {
		t.Fatal(err)
	}
	answer, err := front.Receive()
	if err != nil {
		t.Fatal(err)
	}
	switch m := answer.(type) {
	case *pgproto3.ErrorResponse:
		return m.Message
	case *pgproto3.AuthenticationSASL:
		return strings.Join(m.AuthMechanisms, " ")
	case *pgproto3.AuthenticationSASLContinue:
		return string(m.Data)
	}
	return fmt.Sprintf("%T", answer)
}

// TestPsqlPassword_Slow: psql finds the password in PGPASSWORD, and binds it to the connection.
func TestPsqlPassword_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	psql := installed.Client(t, "psql")
	s, ca := serveTLS(t)
	s.catalog.AddRole(t, "anna", "secret", rights.RoleOptions{Set: rights.Login})
	for secret, want := range map[string]string{"secret": "TLSv1.3", "wrong": `FATAL:  password authentication failed for user "anna"`} {
		cmd := exec.Command(psql, "-X", "-d", s.passwordDSN(ca, "anna", "")+"&channel_binding=require", "-c", `\conninfo`)
		cmd.Env = append(os.Environ(), "PGPASSWORD="+secret)
		if out, _ := cmd.CombinedOutput(); !bytes.Contains(out, []byte(want)) {
			t.Errorf("psql with the password %q: %s", secret, out)
		}
	}
}

// TestGuessing: wrong passwords make the next ones wait, and the right one gets in all the same.
func TestGuessing(t *testing.T) {
	t.Parallel()
	s, ca := serveTLS(t)
	s.catalog.AddRole(t, "anna", "secret", rights.RoleOptions{Set: rights.Login})
	began := time.Now()
	for range 7 {
		_, err := pgx.Connect(t.Context(), s.passwordDSN(ca, "anna", "guess"))
		wantError(t, "a guess", err, "28P01")
	}
	if took := time.Since(began); took < 700*time.Millisecond {
		t.Errorf("seven guesses took only %v", took)
	}
	for range 2 {
		conn, err := pgx.Connect(t.Context(), s.passwordDSN(ca, "anna", "secret"))
		if err != nil {
			t.Fatal(err)
		}
		conn.Close(t.Context())
	}
}
