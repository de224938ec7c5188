package server

import (
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/certs"
	"github.com/walle-log/walle/certs/certstest"
	"github.com/walle-log/walle/pgfront/login"
	"github.com/walle-log/walle/pgfront/login/logintest"
)

// loginScene is a case of a row of the manual's table: a user's name, and the steps that a new cluster has taken.
type loginScene struct{ user, steps string }

// loginScenes has the cases of each row, by the row's first two cells. Every password is "secret".
var loginScenes = map[string][]loginScene{
	"a role with a password | ": {
		{"app", "create app, password app"},
		{"app", "create app, password app, remove app, password app, password walle"},
		{"walle", "password walle"},
	},
	"a role whose password was removed, is empty or has expired | ": {
		{"app", "create app, password app, remove app"},
		{"app", "create app, empty app"},
		{"app", "create app, password app, expire app"},
		{"walle", "password walle, remove walle"},
		{"walle", "password walle, expire walle"},
	},
	"a role that has never had a password | `walle` has never had one": {
		{"app", "create app, remove app"},
		{"app", "create app, create other, password other"},
		{"walle", ""},
		{"walle", "create other, password other, drop other"},
	},
	"a role that has never had a password | `walle` has or has had one": {
		{"app", "create app, password walle"},
		{"app", "password walle, remove walle, create app"},
	},
	"no role | no role has ever had a password": {
		{"app", ""},
		{"app", "create app, drop app"},
	},
	"no role | some role has or has had one": {
		{"app", "password walle"},
		{"app", "create other, password other"},
		{"app", "create other, password other, remove other"},
		{"app", "create app, password app, drop app"},
		{"app", "create app, password app, remove app, drop app"},
	},
	"a role with `NOLOGIN`, other than `walle` | ": {
		{"app", "create app, lock app"},
		{"app", "create app, password app, lock app"},
	},
	"`walle` with `NOLOGIN` | ": {
		{"walle", "lock walle"},
		{"walle", "password walle, lock walle"},
	},
	"`walle`, from loopback | the node has [`--admit-local-walle`](#reset-the-password-of-walle)": {
		{"walle", "password walle"},
		{"walle", "password walle, remove walle, lock walle"},
	},
}

func (s loginScene) roles(t *testing.T) *logintest.Catalog {
	roles := logintest.NewCatalog(1)
	alterations := map[string]rights.RoleOptions{
		"remove": {Verifier: new("")},
		"empty":  {Verifier: new(""), EmptyPassword: true},
		"expire": {ValidUntil: &rights.Expiry{Set: true}},
		"lock":   {Clear: rights.Login},
	}
	for step := range strings.SplitSeq(s.steps, ", ") {
		switch verb, role, _ := strings.Cut(step, " "); verb {
		case "":
		case "create":
			roles.AddRole(t, role, "", rights.RoleOptions{Set: rights.Login, In: []string{"pg_monitor"}})
		case "password":
			roles.SetPassword(t, role, "secret")
		case "drop":
			roles.Edit(t, func(e *rights.Edit) error { return e.DropRoles([]string{role}, false) })
		default:
			o, known := alterations[verb]
			if !known {
				t.Fatalf("unknown step %q", step)
			}
			roles.Edit(t, func(e *rights.Edit) error { return e.AlterRole(role, o) })
		}
	}
	return roles
}

// loginOffer is what a client brings.
type loginOffer struct {
	tls         bool
	password    string
	certificate string // "own", "of another role", "of another CA", or ""
}

var loginOffers = []loginOffer{
	{false, "", ""}, {false, "wrong", ""}, {false, "secret", ""},
	{true, "", ""}, {true, "wrong", ""}, {true, "secret", ""},
	{true, "", "own"}, {true, "", "of another role"}, {true, "", "of another CA"},
}

// actsAs returns the role that a cell of the table promises to a client, or "" if it is to be refused.
func (o loginOffer) actsAs(t *testing.T, cell, user string) string {
	password, certificate := o.password == "secret", o.certificate == "own"
	admitted, known := map[string]bool{
		"refused": false, "password": password, "certificate": certificate, "password or certificate": password || certificate,
		"nothing": true, "nothing, and acts as `walle`": true,
	}[cell]
	switch {
	case !known:
		t.Fatalf("unknown cell %q", cell)
	case !admitted:
		return ""
	case strings.HasSuffix(cell, "`walle`"):
		return "walle"
	}
	return user
}

// loginTable returns the cells of the table in "Who may log in", beginning with its head.
func loginTable(t *testing.T) (rows [][]string) {
	page, err := os.ReadFile("../docs/operations/certificates.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n## Who may log in\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for line := range strings.Lines(section) {
		if !strings.HasPrefix(line, "| ") {
			continue
		}
		cells := strings.Split(strings.Trim(line, "|\n"), "|")
		for i := range cells {
			cells[i] = strings.TrimSpace(cells[i])
		}
		rows = append(rows, cells)
	}
	return rows
}

// loginKeys are the certificates of a node and its clients.
type loginKeys struct {
	node    *certs.Directory
	clients map[[2]string]tls.Certificate // by user and loginOffer.certificate
}

func newLoginKeys(t *testing.T) loginKeys {
	ca, foreign := certstest.New(t), certstest.New(t)
	ca.Add(certs.Node, "n1")
	load := func(ca *certstest.CA, role string) tls.Certificate {
		pair, err := tls.LoadX509KeyPair(ca.Add(certs.User, role))
		if err != nil {
			t.Fatal(err)
		}
		return pair
	}
	keys, stranger := loginKeys{ca.Open("n1"), make(map[[2]string]tls.Certificate)}, load(ca, "stranger")
	for _, user := range []string{"app", "walle"} {
		keys.clients[[2]string{user, "own"}] = load(ca, user)
		keys.clients[[2]string{user, "of another role"}] = stranger
		keys.clients[[2]string{user, "of another CA"}] = load(foreign, user)
	}
	return keys
}

// config returns nil for a client without TLS.
func (k loginKeys) config(user string, o loginOffer) *tls.Config {
	if !o.tls {
		return nil
	}
	pair := k.clients[[2]string{user, o.certificate}]
	return &tls.Config{InsecureSkipVerify: true,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }}
}

// TestLoginTable fails if any kind of node admits a client that the manual's table refuses, or the reverse, on either port.
func TestLoginTable(t *testing.T) {
	t.Parallel()
	table, keys := loginTable(t), newLoginKeys(t)
	flags := []string{"without `--certs`", "`--certs --accept-insecure`", "`--certs`"}
	if len(table) != 1+len(loginScenes) || !slices.Equal(table[0][2:], flags) {
		t.Fatalf("the table has other rows or columns than this test: %q", table)
	}
	for _, row := range table[1:] {
		scenes := loginScenes[row[0]+" | "+row[1]]
		if scenes == nil {
			t.Errorf("no case for the row %q", row)
		}
		for _, scene := range scenes {
			roles := scene.roles(t)
			for column, name := range flags {
				node := logintest.Config(roles)
				if column > 0 {
					node.Certificates, node.AcceptInsecure = keys.node, column == 1
				}
				// The flag must make no difference to any other name.
				node.AdmitLocalWalle = strings.Contains(row[1], "--admit-local-walle") || scene.user != "walle"
				t.Run(fmt.Sprintf("%s after %s %s", scene.user, scene.steps, name), func(t *testing.T) {
					tryLoginCell(t, node, keys, scene.user, row[2+column])
				})
			}
		}
	}
}

// tryLoginCell tries each offer on a new Authenticator, so that wrong passwords do not slow the test down.
func tryLoginCell(t *testing.T, node login.Config, keys loginKeys, user, cell string) {
	for _, o := range loginOffers {
		if o.tls && node.Certificates == nil {
			continue
		}
		want := o.actsAs(t, cell, user)
		if !o.tls && node.Certificates != nil && !node.AcceptInsecure {
			want = ""
		}
		if got, err := logInBySQL(t, node, user, o.password, keys.config(user, o)); got != want {
			t.Errorf("SQL with %+v acts as %q, want %q: %v", o, got, want, err)
		}
		if status := logInByHTTP(t, node, user, o.password, keys.config(user, o)); (status == http.StatusOK) != (want != "") {
			t.Errorf("HTTP with %+v gets %d, but the table says %q", o, status, cell)
		}
	}
}

// logInBySQL returns the role of the session, or the node's refusal.
func logInBySQL(t *testing.T, node login.Config, user, password string, security *tls.Config) (string, error) {
	acting := make(chan rights.OID, 1)
	addr := logintest.Serve(t, login.NewAuthenticator(node), func(c *login.Client) {
		acting <- c.Role
		logintest.Echo(c)
	})
	config, err := pgconn.ParseConfig("postgres://" + user + "@" + addr + "/walle?sslmode=disable")
	if err != nil {
		t.Fatal(err)
	}
	config.Password, config.TLSConfig = password, security
	conn, err := pgconn.ConnectConfig(t.Context(), config)
	if err != nil {
		if !strings.Contains(err.Error(), "(SQLSTATE 28") {
			t.Errorf("no refusal: %v", err)
		}
		return "", err
	}
	defer conn.Close(t.Context())
	role, _ := node.Catalog.Roles().ByOID(<-acting)
	return role.Name, nil
}

func monitorsPage(node login.Config) http.Handler {
	empty := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	return monitorsOnly{next: empty, certs: node.Certificates, logins: login.NewAuthenticator(node)}
}

// logInByHTTP returns the status of a request for the metrics.
func logInByHTTP(t *testing.T, node login.Config, user, password string, security *tls.Config) int {
	tcp, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := &httptest.Server{Listener: withTLS(tcp, node.Certificates, node.AcceptInsecure),
		Config: &http.Server{Handler: monitorsPage(node), ErrorLog: log.New(io.Discard, "", 0)}}
	server.Start()
	defer server.Close()
	request, err := http.NewRequestWithContext(t.Context(), "GET", server.URL+"/metrics", nil)
	if err != nil {
		t.Fatal(err)
	}
	if security != nil {
		request.URL.Scheme = "https"
	}
	request.SetBasicAuth(user, password)
	response, err := (&http.Transport{TLSClientConfig: security, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil && security == nil && node.Certificates != nil && !node.AcceptInsecure {
		return http.StatusBadRequest // the node may reset the connection before the client has read that status
	}
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	return response.StatusCode
}

// TestLocalWalleOnlyFromLoopback fails if --admit-local-walle opens a node to other machines.
func TestLocalWalleOnlyFromLoopback(t *testing.T) {
	node := logintest.Config(loginScene{steps: "password walle"}.roles(t))
	node.AdmitLocalWalle = true
	for from, status := range map[string]int{
		"127.0.0.1:5": 200, "[::1]:5": 200, "[::ffff:127.0.0.1]:5": 200, "192.0.2.1:5": 401, "[2001:db8::1]:5": 401,
	} {
		r, w := httptest.NewRequest("GET", "/metrics", nil), httptest.NewRecorder()
		r.RemoteAddr = from
		r.SetBasicAuth("walle", "")
		monitorsPage(node).ServeHTTP(w, r)
		if w.Code != status {
			t.Errorf("from %s: %d, want %d", from, w.Code, status)
		}
	}
}
