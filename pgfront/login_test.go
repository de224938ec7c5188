package pgfront_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	osexec "os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/certs"
	"github.com/walle-log/walle/certs/certstest"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/pgfront"
	"github.com/walle-log/walle/pgfront/password"
	"github.com/walle-log/walle/sqltests/installed"
)

// addRole makes a role. Without a password it has none.
func addRole(t testing.TB, c *catalog.Catalog, name, secret string, o rights.RoleOptions) {
	t.Helper()
	if secret != "" {
		verifier, err := password.Verifier(secret)
		if err != nil {
			t.Fatal(err)
		}
		o.Verifier = &verifier
	}
	if _, err := c.ChangeRights(t.Context(), rights.Bootstrap, func(e *rights.Edit) error { return e.CreateRole(name, o) }); err != nil {
		t.Fatal(err)
	}
}

// passwordDSN is for a client that checks the certificate of the node, and has none itself.
func (s *served) passwordDSN(ca *certstest.CA, role, secret string) string {
	return fmt.Sprintf("postgres://%s:%s@%s/walle?sslmode=verify-full&sslrootcert=%s", role, secret, s.addrs[0], filepath.Join(ca.Dir, "ca.crt"))
}

// TestPassword: a role's password lets its clients in, and nothing else does. What is wrong is told only to who has the
// right password.
func TestPassword(t *testing.T) {
	s, ca := serveTLS(t)
	login := rights.RoleOptions{Set: rights.Login}
	addRole(t, s.catalogs[0], "anna", "secret", login)
	addRole(t, s.catalogs[0], "Ünal, =1", "sécrêt Ⅸ", login)
	addRole(t, s.catalogs[0], "none", "", login)
	addRole(t, s.catalogs[0], "group", "secret", rights.RoleOptions{})
	addRole(t, s.catalogs[0], "old", "secret", rights.RoleOptions{Set: rights.Login, ValidUntil: &rights.Expiry{Set: true, At: 1}})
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

// TestPasswordBinding: with channel binding, somebody between client and node cannot use the password.
func TestPasswordBinding(t *testing.T) {
	s, ca := serveTLS(t)
	addRole(t, s.catalogs[0], "anna", "secret", rights.RoleOptions{Set: rights.Login})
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
	addRole(t, s.catalogs[0], "anna", "secret", rights.RoleOptions{Set: rights.Login})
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

// TestPsqlPassword: psql finds the password in PGPASSWORD, and binds it to the connection.
func TestPsqlPassword(t *testing.T) {
	psql := installed.Client(t, "psql")
	s, ca := serveTLS(t)
	addRole(t, s.catalogs[0], "anna", "secret", rights.RoleOptions{Set: rights.Login})
	for secret, want := range map[string]string{"secret": "TLSv1.3", "wrong": `FATAL:  password authentication failed for user "anna"`} {
		cmd := osexec.Command(psql, "-X", "-d", s.passwordDSN(ca, "anna", "")+"&channel_binding=require", "-c", `\conninfo`)
		cmd.Env = append(os.Environ(), "PGPASSWORD="+secret)
		if out, _ := cmd.CombinedOutput(); !bytes.Contains(out, []byte(want)) {
			t.Errorf("psql with the password %q: %s", secret, out)
		}
	}
}

// TestGuessing: wrong passwords make the next ones wait, and the right one gets in all the same.
func TestGuessing(t *testing.T) {
	s, ca := serveTLS(t)
	addRole(t, s.catalogs[0], "anna", "secret", rights.RoleOptions{Set: rights.Login})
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

// TestLoginWithoutCatalog: a node that cannot know the roles must send clients to another one, and let the first
// superuser see what is wrong.
func TestLoginWithoutCatalog(t *testing.T) {
	ca := certstest.New(t)
	ca.Add(certs.Node, "n1")
	ca.Add(certs.User, "app")
	ca.Add(certs.User, "walle")
	nodes := enginetest.New(t, 3)
	s := &served{t: t, nodes: nodes, options: []func(*pgfront.Config){func(c *pgfront.Config) { c.Certificates = ca.Open("n1") }}}
	s.open(nodes.Nodes[0], foundersOf(nodes)) // the other two have no catalog
	for _, dsn := range []string{s.secureDSN(ca, "app", "user.app"), s.passwordDSN(ca, "walle", "secret")} {
		_, err := pgx.Connect(t.Context(), dsn)
		wantError(t, "a client of a node without a catalog", err, "57P03")
	}
	conn, err := pgx.Connect(t.Context(), s.secureDSN(ca, "walle", "user.walle"))
	if err != nil {
		t.Fatal(err)
	}
	conn.Close(t.Context())
}

// TestConnectionLimit: a role has no more sessions than it may, and can connect again when one has ended.
func TestConnectionLimit(t *testing.T) {
	s, ca := serveTLS(t)
	limit := 2
	addRole(t, s.catalogs[0], "anna", "secret", rights.RoleOptions{Set: rights.Login, ConnectionLimit: &limit})
	connect := func() (*pgx.Conn, error) { return pgx.Connect(t.Context(), s.passwordDSN(ca, "anna", "secret")) }
	for range limit {
		conn, err := connect()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close(t.Context())
	}
	_, err := connect()
	wantError(t, "one connection too many", err, "53300")
	admin := s.connectSecurely(ca)
	exec(t, admin, "ALTER ROLE anna CONNECTION LIMIT 3")
	third, err := connect()
	if err != nil {
		t.Fatal(err)
	}
	third.Close(t.Context())
	eventually(t, admin, "2", "SELECT count(*)::text FROM pg_stat_activity WHERE usename = 'anna'")
	if third, err = connect(); err != nil {
		t.Fatal(err)
	}
	third.Close(t.Context())
}

// BenchmarkLogin reports the processor time of a new connection with TLS and a password, for client and node together.
func BenchmarkLogin(b *testing.B) {
	s, ca := serveTLS(b)
	addRole(b, s.catalogs[0], "anna", "secret", rights.RoleOptions{Set: rights.Login})
	began := processor(b)
	for b.Loop() {
		conn, err := pgx.Connect(b.Context(), s.passwordDSN(ca, "anna", "secret"))
		if err != nil {
			b.Fatal(err)
		}
		conn.Close(b.Context())
	}
	b.ReportMetric(float64(processor(b)-began)/float64(b.N), "core-ns/op")
}
