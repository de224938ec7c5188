package pgfront_test

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/certs"
	"github.com/walle-log/walle/certs/certstest"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/pgfront"
	"github.com/walle-log/walle/pgfront/password"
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
	if _, err := c.Statements.ChangeRights(t.Context(), rights.Bootstrap, func(e *rights.Edit) error { return e.CreateRole(name, o) }); err != nil {
		t.Fatal(err)
	}
}

// passwordDSN is for a client that checks the certificate of the node, and has none itself.
func (s *served) passwordDSN(ca *certstest.CA, role, secret string) string {
	return fmt.Sprintf("postgres://%s:%s@%s/walle?sslmode=verify-full&sslrootcert=%s", role, secret, s.addrs[0], filepath.Join(ca.Dir, "ca.crt"))
}

// TestLoginWithoutCatalog: a node that cannot know the roles must send clients to another one, and let the first
// superuser see what is wrong.
func TestLoginWithoutCatalog(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		ca := certstest.New(t)
		ca.Add(certs.Node, "n1")
		ca.Add(certs.User, "app")
		ca.Add(certs.User, "walle")
		nodes := enginetest.New(t, 3)
		s := &served{t: t, nodes: nodes, options: []func(*pgfront.Config){func(c *pgfront.Config) { c.Certificates = ca.Open("n1") }}}
		s.open(nodes.Nodes[0], foundersOf(nodes)) // the other two have no catalog
		for _, dsn := range []string{s.secureDSN(ca, "app", "user.app"), s.passwordDSN(ca, "walle", "secret")} {
			_, err := s.dial(dsn)
			wantError(t, "a client of a node without a catalog", err, "57P03")
		}
		conn, err := s.dial(s.secureDSN(ca, "walle", "user.walle"))
		if err != nil {
			t.Fatal(err)
		}
		conn.Close(t.Context())
	})
}

// TestConnectionLimit: a role has no more sessions than it may, and can connect again when one has ended.
func TestConnectionLimit(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		s, ca := serveTLS(t)
		limit := 2
		addRole(t, s.catalogs[0], "anna", "secret", rights.RoleOptions{Set: rights.Login, ConnectionLimit: &limit})
		connect := func() (*pgx.Conn, error) { return s.dial(s.passwordDSN(ca, "anna", "secret")) }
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
	})
}

// BenchmarkLogin reports the processor time of a new connection with TLS and a password, for client and node together.
func BenchmarkLogin(b *testing.B) {
	s, ca := serveTLS(b)
	addRole(b, s.catalogs[0], "anna", "secret", rights.RoleOptions{Set: rights.Login})
	began := processor(b)
	for b.Loop() {
		conn, err := s.dial(s.passwordDSN(ca, "anna", "secret"))
		if err != nil {
			b.Fatal(err)
		}
		conn.Close(b.Context())
	}
	b.ReportMetric(float64(processor(b)-began)/float64(b.N), "core-ns/op")
}
