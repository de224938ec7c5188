package server

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/certs"
	"github.com/walle-log/walle/certs/certstest"
	"github.com/walle-log/walle/pgfront/login"
	"github.com/walle-log/walle/pgfront/login/logintest"
)

// TestMonitorsWithoutCertificates: /metrics follows the rules of a login, and needs pg_monitor.
func TestMonitorsWithoutCertificates(t *testing.T) {
	roles := logintest.NewCatalog(1)
	page := monitorsOnly{
		next:   http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}),
		logins: login.NewAuthenticator(logintest.Config(roles)),
	}
	want := func(user, password string, status int) {
		t.Helper()
		r, w := httptest.NewRequest("GET", "http://localhost/metrics", nil), httptest.NewRecorder()
		if user != "" {
			r.SetBasicAuth(user, password)
		}
		page.ServeHTTP(w, r)
		if w.Code != status {
			t.Errorf("%q with %q: %d %s, want %d", user, password, w.Code, w.Body, status)
		}
	}
	monitor := rights.RoleOptions{Set: rights.Login, In: []string{"pg_monitor"}}
	roles.AddRole(t, "open", "", monitor)
	roles.AddRole(t, "app", "", rights.RoleOptions{Set: rights.Login})
	want("", "", 200)
	want("nobody", "", 200)
	want("app", "", 403)
	roles.AddRole(t, "monitor", "secret", monitor)
	want("", "", 401)
	want("nobody", "", 401)
	want("monitor", "wrong", 401)
	want("monitor", "secret", 200)
	want("open", "", 200)
}

// TestMonitorsOnly: /metrics opens for the certificate or the password of a monitor, and for no role that is locked out.
func TestMonitorsOnly(t *testing.T) {
	ca, roles := certstest.New(t), logintest.NewCatalog(1)
	ca.Add(certs.Node, "n1")
	for _, name := range []string{"monitor", "app", "unconnected"} {
		roles.AddRole(t, name, "sécret", rights.RoleOptions{Set: rights.Login})
	}
	roles.AddRole(t, "locked", "sécret", rights.RoleOptions{})
	roles.AddRole(t, "expired", "sécret", rights.RoleOptions{Set: rights.Login, ValidUntil: &rights.Expiry{Set: true}})
	roles.Edit(t, func(e *rights.Edit) error {
		monitors := []string{"monitor", "locked", "expired", "unconnected"}
		return errors.Join(
			e.GrantRoles(rights.Membering{Roles: []string{"pg_monitor"}, Members: monitors}),
			e.Grant(rights.Grant{Revoke: true, Kind: rights.Databases, To: []string{"public"}}),
			e.Grant(rights.Grant{Kind: rights.Databases, To: []string{"monitor", "app", "locked", "expired"}}))
	})
	config := logintest.Config(roles)
	config.Certificates = ca.Open("n1")
	page := monitorsOnly{
		next:  http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}),
		certs: config.Certificates, logins: login.NewAuthenticator(config),
	}
	for _, test := range []struct {
		certificate, user, password string
		status                      int
		says                        string
	}{
		{"", "", "", 403, "or a role's password"},
		{"walle", "", "", 200, ""},
		{"monitor", "", "", 200, ""},
		{"monitor", "proxy", "other", 200, ""},
		{"app", "", "", 403, "GRANT pg_monitor TO"},
		{"locked", "", "", 403, "not permitted to log in"},
		{"unconnected", "", "", 403, "permission denied for database"},
		{"", "monitor", "sécret", 200, ""},
		{"app", "monitor", "sécret", 200, ""},
		{"", "monitor", "wrong", 401, "password authentication failed"},
		{"", "nobody", "sécret", 401, "password authentication failed"},
		{"", "walle", "", 401, "password authentication failed"},
		{"", "expired", "sécret", 401, "password authentication failed"},
		{"", "app", "sécret", 403, "GRANT pg_monitor TO"},
		{"", "locked", "sécret", 403, "not permitted to log in"},
	} {
		r, w := httptest.NewRequest("GET", "https://localhost/metrics", nil), httptest.NewRecorder()
		if test.certificate != "" {
			pair, err := tls.LoadX509KeyPair(ca.Add(certs.User, test.certificate))
			if err != nil {
				t.Fatal(err)
			}
			r.TLS.PeerCertificates = []*x509.Certificate{pair.Leaf}
		}
		if test.user != "" {
			r.SetBasicAuth(test.user, test.password)
		}
		page.ServeHTTP(w, r)
		if w.Code != test.status || !strings.Contains(w.Body.String(), test.says) {
			t.Errorf("%+v: %d %s", test, w.Code, w.Body)
		}
	}
}

// TestMonitorsOnBlankNode: a node that has never read the catalog must not take the cluster for one without passwords.
func TestMonitorsOnBlankNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		roles := logintest.NewCatalog(1)
		roles.Behind, roles.Blank = true, true
		w := httptest.NewRecorder()
		monitorsPage(logintest.Config(roles)).ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
		if w.Code != http.StatusServiceUnavailable {
			t.Errorf("%d %s", w.Code, w.Body)
		}
	})
}
