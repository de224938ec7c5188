package pgfront_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/certs"
	"github.com/walle-log/walle/certs/certstest"
	"github.com/walle-log/walle/pgfront"
)

// people is a cluster whose clients have roles, and certificates that prove it.
type people struct {
	*served
	ca *certstest.CA
}

// servePeople starts n nodes, and makes some roles without any rights.
func servePeople(t testing.TB, n int, roles ...string) *people {
	ca := certstest.New(t)
	ca.Add(certs.Node, "n1")
	s := serve(t, n, func(c *pgfront.Config) { c.Certificates = ca.Open("n1") })
	p := &people{served: s, ca: ca}
	ca.Add(certs.User, "walle")
	for _, role := range roles {
		p.add(role, rights.Login)
	}
	return p
}

// add makes a role.
func (p *people) add(role string, attributes rights.Attributes) {
	p.t.Helper()
	p.ca.Add(certs.User, role)
	addRole(p.t, p.catalogs[0], role, "", rights.RoleOptions{Set: attributes})
}

// change changes rights in the name of the superuser.
func (s *served) change(edit func(*rights.Edit) error) {
	s.t.Helper()
	if _, err := s.catalogs[0].Statements.ChangeRights(context.Background(), rights.Bootstrap, edit); err != nil {
		s.t.Fatal(err)
	}
}

// grant gives a role some privileges on a stream, "INSERT, SELECT".
func (p *people) grant(privileges, stream, role string) {
	p.t.Helper()
	p.change(func(e *rights.Edit) error { return e.Grant(grantOf(privileges, stream, role)) })
}

// revoke takes them back.
func (p *people) revoke(privileges, stream, role string) {
	p.t.Helper()
	g := grantOf(privileges, stream, role)
	g.Revoke = true
	p.change(func(e *rights.Edit) error { return e.Grant(g) })
}

func grantOf(privileges, stream, role string) rights.Grant {
	g := rights.Grant{Kind: rights.Streams, Streams: []string{stream}, To: []string{role}}
	if privileges != "ALL" {
		g.Privileges = strings.Split(privileges, ", ")
	}
	return g
}

// as opens a session of a role on a node, from 0.
func (p *people) as(role string, node int) *pgx.Conn {
	p.t.Helper()
	dsn := strings.Replace(p.secureDSN(p.ca, role, "user."+role), p.addrs[0], p.addrs[node], 1)
	conn, err := p.dial(dsn)
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { conn.Close(context.Background()) })
	return conn
}

// run executes a statement of any kind, and returns its error as "SQLSTATE message".
func run(conn *pgx.Conn, text string) string {
	ctx, pg := context.Background(), conn.PgConn()
	var err error
	switch {
	case strings.HasPrefix(text, "COPY") && strings.Contains(text, "FROM STDIN"):
		_, err = pg.CopyFrom(ctx, strings.NewReader("x\n"), text)
	case strings.HasPrefix(text, "COPY"):
		_, err = pg.CopyTo(ctx, io.Discard, text)
	default:
		_, err = pg.Exec(ctx, text).ReadAll()
	}
	var told *pgconn.PgError
	switch {
	case err == nil:
		return ""
	case errors.As(err, &told):
		return told.Code + " " + told.Message
	}
	return fmt.Sprint(err)
}
