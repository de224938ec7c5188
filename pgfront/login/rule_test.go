package login_test

import (
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/pgfront/login"
	"github.com/walle-log/walle/pgfront/login/logintest"
)

// plainNode is a node without certificates that reports as which role each client acts.
type plainNode struct {
	t       *testing.T
	addr    string
	catalog *logintest.Catalog
	acting  chan rights.OID
}

func servePlain(t *testing.T, catalog *logintest.Catalog) *plainNode {
	n := &plainNode{t: t, catalog: catalog, acting: make(chan rights.OID, 1)}
	n.addr = logintest.Serve(t, login.NewAuthenticator(logintest.Config(catalog)), func(c *login.Client) {
		n.acting <- c.Role
		logintest.Echo(c)
	})
	return n
}

func (n *plainNode) dsn(userinfo string) string {
	return "postgres://" + userinfo + "@" + n.addr + "/walle?sslmode=disable"
}

func (n *plainNode) admits(userinfo, as string) {
	n.t.Helper()
	conn, err := pgx.Connect(n.t.Context(), n.dsn(userinfo))
	if err != nil {
		n.t.Fatalf("%s: %v", userinfo, err)
	}
	defer conn.Close(n.t.Context())
	if role, _ := n.catalog.Roles().ByOID(<-n.acting); role.Name != as {
		n.t.Errorf("%s acts as %s, want %s", userinfo, role.Name, as)
	}
}

func (n *plainNode) refuses(userinfo, options, code string) {
	n.t.Helper()
	_, err := pgx.Connect(n.t.Context(), n.dsn(userinfo)+options)
	wantError(n.t, userinfo, err, code)
}

// TestWithoutCertificates fails if a client gets more than the role that it names, or gets past a password.
func TestWithoutCertificates(t *testing.T) {
	roles := logintest.NewCatalog(1)
	n := servePlain(t, roles)
	alter := func(role string, o rights.RoleOptions) {
		roles.Edit(t, func(e *rights.Edit) error { return e.AlterRole(role, o) })
	}
	roles.AddRole(t, "open", "", rights.RoleOptions{Set: rights.Login})
	roles.AddRole(t, "team", "", rights.RoleOptions{})
	n.admits("anybody:anything", "walle")
	n.admits("open", "open")
	n.refuses("open", "&replication=database", "42501")
	n.refuses("team", "", "28000")

	roles.AddRole(t, "report", "secret", rights.RoleOptions{Set: rights.Login})
	n.admits("report:secret", "report")
	n.refuses("report:wrong", "", "28P01")
	n.refuses("anybody", "", "28000")
	n.refuses("anybody", "&replication=database", "28000")
	n.admits("open", "open")
	n.admits("walle", "walle")

	alter("report", rights.RoleOptions{ValidUntil: &rights.Expiry{Set: true}})
	n.refuses("report:secret", "", "28P01")
	n.refuses("anybody", "", "28000")

	alter("report", rights.RoleOptions{Verifier: new("")})
	n.refuses("report:secret", "", "28000")
	n.refuses("anybody", "", "28000")
}

// TestUnknownNameNeedsLogin fails if a client gets past NOLOGIN of walle by naming no role.
func TestUnknownNameNeedsLogin(t *testing.T) {
	roles := logintest.NewCatalog(1)
	roles.Edit(t, func(e *rights.Edit) error { return e.AlterRole("walle", rights.RoleOptions{Clear: rights.Login}) })
	servePlain(t, roles).refuses("anybody", "", "28000")
}

// TestPasswordPending fails if a node that is about to give walle a password lets clients in without a proof meanwhile.
func TestPasswordPending(t *testing.T) {
	s := serve(t, func(c *login.Config) { c.SetsPassword = true })
	_, err := pgx.Connect(t.Context(), s.dsn())
	wantError(t, "a client without a proof", err, "57P03")
	s.catalog.AddRole(t, "app", "secret", rights.RoleOptions{Set: rights.Login})
	s.connect(s.dsn() + "&password=secret")
}

// TestWithoutMajority: a node that cannot catch up goes by the roles that it has stored. If it has none, it must not
// take the cluster for one without passwords.
func TestWithoutMajority(t *testing.T) {
	t.Parallel()
	stored, blank := logintest.NewCatalog(1), logintest.NewCatalog(1)
	stored.Behind, blank.Behind, blank.Blank = true, true, true
	stored.AddRole(t, "report", "secret", rights.RoleOptions{Set: rights.Login})
	restarted, joined := servePlain(t, stored), servePlain(t, blank)
	restarted.admits("report:secret", "report")
	restarted.refuses("anybody", "", "28000")
	joined.refuses("walle", "", "57P03")
}
