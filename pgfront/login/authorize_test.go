package login_test

import (
	"context"
	"net"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/certs"
)

// TestConnectPrivilege: without CONNECT neither a certificate nor a password gives a session, under any name of the
// database. Superusers need none.
func TestConnectPrivilege(t *testing.T) {
	s, ca := serveTLS(t)
	s.catalog.AddRole(t, "anna", "secret", rights.RoleOptions{Set: rights.Login})
	ca.Add(certs.User, "anna")
	change := func(revoke bool, role string) {
		s.catalog.Edit(t, func(e *rights.Edit) error {
			return e.Grant(rights.Grant{Revoke: revoke, Kind: rights.Databases, To: []string{role}})
		})
	}
	change(true, "public")
	password, certificate := s.passwordDSN(ca, "anna", "secret"), s.secureDSN(ca, "anna", "user.anna")
	for _, dsn := range []string{password, certificate, password + "&dbname=postgres"} {
		_, err := pgx.Connect(t.Context(), dsn)
		wantError(t, dsn, err, "42501")
	}
	s.connect(s.secureDSN(ca, "app", "user.app"))
	change(false, "anna")
	s.connect(password)
	s.connect(certificate)
}

// TestReplicationAttribute: only a role with REPLICATION may connect as a subscriber.
func TestReplicationAttribute(t *testing.T) {
	s, ca := serveTLS(t)
	s.catalog.AddRole(t, "anna", "secret", rights.RoleOptions{Set: rights.Login})
	dsn := s.passwordDSN(ca, "anna", "secret") + "&replication=database"
	_, err := pgx.Connect(t.Context(), dsn)
	wantError(t, "a role without REPLICATION", err, "42501")
	s.catalog.Edit(t, func(e *rights.Edit) error {
		return e.AlterRole("anna", rights.RoleOptions{Set: rights.Replication})
	})
	s.connect(dsn)
}

// TestLockedOutDuringLogin: a client must not outlast NOLOGIN by holding back its password.
func TestLockedOutDuringLogin(t *testing.T) {
	s, ca := serveTLS(t)
	s.catalog.AddRole(t, "anna", "secret", rights.RoleOptions{Set: rights.Login})
	config, err := pgx.ParseConfig(s.passwordDSN(ca, "anna", "secret"))
	if err != nil {
		t.Fatal(err)
	}
	config.AfterNetConnect = func(_ context.Context, _ *pgconn.Config, conn net.Conn) (net.Conn, error) {
		return &afterRead{conn, func() {
			s.catalog.Edit(t, func(e *rights.Edit) error {
				return e.AlterRole("anna", rights.RoleOptions{Clear: rights.Login})
			})
		}}, nil
	}
	config.ChannelBinding = "disable"
	_, err = pgx.ConnectConfig(t.Context(), config)
	wantError(t, "a role that has lost LOGIN meanwhile", err, "28000")
	if err == nil || !strings.Contains(err.Error(), "not permitted to log in") {
		t.Error(err)
	}
}

// afterRead calls a function whenever the node has answered.
type afterRead struct {
	net.Conn
	do func()
}

func (c *afterRead) Read(p []byte) (int, error) {
	defer c.do()
	return c.Conn.Read(p)
}
