package login_test

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/pgfront/login"
	"github.com/walle-log/walle/pgfront/login/logintest"
	"github.com/walle-log/walle/pgfront/password"
	"github.com/walle-log/walle/query/pgerror"
)

// TestReview fails if a session outlives a change that should have kept it out, or is ended by any other change.
func TestReview(t *testing.T) {
	verifier, err := password.Verifier("new")
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		name, secret, role string
		change             rights.RoleOptions
		ends               bool
	}{
		{"another password", "old", "app", rights.RoleOptions{Verifier: &verifier}, true},
		{"a first password", "", "app", rights.RoleOptions{Verifier: &verifier}, true},
		{"a password of walle", "", "walle", rights.RoleOptions{Verifier: &verifier}, true},
		{"a password of walle, beside its own", "old", "walle", rights.RoleOptions{Verifier: &verifier}, false},
		{"NOLOGIN", "old", "app", rights.RoleOptions{Clear: rights.Login}, true},
		{"SUPERUSER", "old", "app", rights.RoleOptions{Set: rights.Superuser}, false},
	} {
		roles, clients := logintest.NewCatalog(1), make(chan *login.Client, 1)
		roles.AddRole(t, "app", test.secret, rights.RoleOptions{Set: rights.Login})
		addr := logintest.Serve(t, login.NewAuthenticator(logintest.Config(roles)), func(c *login.Client) {
			clients <- c
			logintest.Echo(c)
		})
		if _, err := pgx.Connect(t.Context(), "postgres://app:old@"+addr+"/walle?sslmode=disable"); err != nil {
			t.Fatal(err)
		}
		client, made := <-clients, time.Now()
		roles.Edit(t, func(e *rights.Edit) error { return e.AlterRole(test.role, test.change) })

		var older, later, unfinished bool
		var first, second login.Review
		first.Watch(client, made.Add(-time.Second), func(*pgerror.Error) { older = true })
		first.Note(roles.Roles(), made)
		first.Note(roles.Roles(), time.Time{}) // the node continues from the catalog of another
		second.Watch(client, made.Add(time.Second), func(*pgerror.Error) { later = true })
		second.Note(roles.Roles(), made)
		first.Watch(client, made, func(*pgerror.Error) { unfinished = true })
		if older || later != test.ends || unfinished != test.ends {
			t.Errorf("%s ends an older session: %v, a later one: %v, an unfinished login: %v", test.name, older, later, unfinished)
		}
	}
}
