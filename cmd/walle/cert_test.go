package main

import (
	"crypto/tls"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/cmd/walle/verify"
	"github.com/walle-log/walle/tools/longtest"
)

// certificatesFor makes a CA, certificates for nodes n1, n2, … and for the role walle, and returns their directory.
func certificatesFor(t *testing.T, nodes ...nodeArgs) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "certs")
	launch(t, "cert", "ca", "--dir", dir).wantExit(exitOK, "ca.key")
	for _, n := range nodes {
		launch(t, "cert", "node", n.name, "db.example.org", "--dir", dir).wantExit(exitOK, "walle start --node "+n.name)
	}
	launch(t, "cert", "user", "walle", "--dir", dir).wantExit(exitOK, "sslmode=verify-full")
	return dir
}

// secureDSN is for a client with the certificates in dir.
func (n nodeArgs) secureDSN(dir, role string) string {
	file := filepath.Join(dir, "user."+role)
	return "postgres://" + role + "@" + n.sql + "/walle?sslmode=verify-full&sslrootcert=" + filepath.Join(dir, "ca.crt") + "&sslcert=" + file + ".crt&sslkey=" + file + ".key"
}

// Certificates must work as the commands make them, and none may be lost by a command that is repeated.
func TestCertificates_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n := nodes(t, 1)[0]
	dir := certificatesFor(t, n)
	for _, args := range []string{"ca", "node n1 db", "user walle"} {
		launch(t, append([]string{"cert", "--dir", dir}, strings.Fields(args)...)...).wantExit(exitRefused, "exists, and nothing was changed")
	}
	p := n.launch(t, append(n.alone(), "--certs", dir)...)
	n.wantServing(p)
	connect := func() {
		t.Helper()
		conn, err := pgx.Connect(t.Context(), n.secureDSN(dir, "walle"))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close(t.Context())
	}
	connect()
	// Certificates of the old CA and of the new one work side by side.
	launch(t, "cert", "ca", "--renew", "--dir", dir).wantExit(exitOK, "to all nodes and clients")
	connect()
	launch(t, "cert", "node", "n1", "--renew", "--dir", dir).wantExit(exitOK)
	p.terminate()
	p = n.launch(t, append(n.alone(), "--certs", dir)...)
	n.wantServing(p)
	connect()
	p.terminate()
}

// A wrong command line of walle cert must be refused, with the reason.
func TestCertRefused_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n := nodes(t, 1)[0]
	dir := certificatesFor(t, n)
	for _, test := range []struct{ args, says string }{
		{"cert node n2", "name the hosts"},
		{"cert node n2 10.0.0.1:7432", "neither a DNS name nor an IP address"},
		{"cert node", "needs the name of the node"},
		{"cert node a/b h", "cannot be the name of a node"},
		{"cert user", "one role"},
		{"cert user ../x", "cannot be the name of a role"},
		{"cert user ben --days -1", "--days"},
		{"cert user ben --ca-key nowhere", "--ca-key says where"},
		{"cert usr ben", "did you mean user?"},
	} {
		launch(t, append(strings.Fields(test.args), "--dir", dir)...).wantExit(exitRefused, "walle: ", test.says)
	}
	launch(t, "cert", "user", "walle", "--dir", filepath.Join(dir, "none")).wantExit(exitRefused, "make one with walle cert ca")
	n.launch(t, append(n.alone(), "--certs", filepath.Join(dir, "none"))...).wantExit(exitRefused, "ca.crt")
	if _, err := os.Stat(n.data); err == nil {
		t.Error("a refused start left something")
	}
	if files, err := filepath.Glob(filepath.Join(dir, "*")); err != nil || len(files) != 7 {
		t.Errorf("%q, %v", files, err)
	}
}

// With certificates, nodes must find each other, every command of the program must work with the parameters that libpq
// has, and whoever has no certificate must learn nothing.
func TestSecureCluster_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	list := nodes(t, 4)
	dir := certificatesFor(t, list...)
	var running []*process
	for _, n := range list[:3] {
		running = append(running, n.launch(t, "--cluster", clusterFlag(list[:3]), "--certs", dir))
	}
	for i, n := range list[:3] {
		n.wantServing(running[i])
	}
	list[3].wantServing(list[3].launch(t, "--join", list[0].peer, "--certs", dir))
	outsider := nodes(t, 1)[0]
	outsider.name = "n5"
	p := outsider.launch(t, "--join", list[0].peer)
	p.until("learned why it cannot join", func() bool { return strings.Contains(p.out.String(), "start all nodes with --certs") })
	p.terminate()

	dsn := list[1].secureDSN(dir, "walle")
	lines := filepath.Join(t.TempDir(), "lines")
	if err := os.WriteFile(lines, []byte("a\nb\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	backup := filepath.Join(t.TempDir(), "backup")
	launch(t, "sql", "--dsn", dsn, "--", "-X", "-c", "CREATE STREAM orders").wantExit(exitOK)
	launch(t, "load", "orders", lines, "--dsn", dsn).wantExit(exitOK)
	launch(t, "node", "list", "--dsn", dsn).wantExit(exitOK, "n4")
	launch(t, "backup", backup, "--dsn", dsn).wantExit(exitOK)
	launch(t, "restore", backup, "--dsn", dsn, "--stream", "orders", "--as", "orders_again").wantExit(exitOK)
	launch(t, "verify", "--dsn", dsn).wantExit(exitOK)
	launch(t, "sql", "--dsn", dsn, "--", "-X", "-c", "SELECT count(*) FROM orders_again").wantExit(exitOK, "2")
	launch(t, "node", "list", "--dsn", "postgres://walle@"+list[0].sql+"/walle").wantExit(exitRefused, "password authentication failed")

	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, "user.walle.crt"), filepath.Join(dir, "user.walle.key"))
	if err != nil {
		t.Fatal(err)
	}
	launch(t, "cert", "user", "app", "--dir", dir).wantExit(exitOK)
	app, err := tls.LoadX509KeyPair(filepath.Join(dir, "user.app.crt"), filepath.Join(dir, "user.app.key"))
	if err != nil {
		t.Fatal(err)
	}
	launch(t, "sql", "--dsn", dsn, "--", "-X", "-c", "CREATE ROLE app LOGIN").wantExit(exitOK)
	if code, body := fetch(list[0].http, "/metrics", app); code != http.StatusForbidden || !strings.Contains(body, `GRANT pg_monitor TO app`) {
		t.Errorf("a role without rights: %d %s", code, body)
	}
	// What covers the whole cluster must not pass over what the role does not see.
	appDSN := list[1].secureDSN(dir, "app")
	launch(t, "backup", "--prune", backup, "--dsn", appDSN).wantExit(exitRefused, `role "app" must be able to read all streams`)
	launch(t, "verify", "--dsn", appDSN).wantExit(verify.ExitUnverified, `role "app" must be able to read all streams`)
	launch(t, "node", "list", "--dsn", appDSN).wantExit(exitOK, "n4")
	for _, page := range []string{"/metrics", "/debug/pprof/"} {
		if code, body := fetch(list[0].http, page); code != http.StatusForbidden {
			t.Errorf("%s is open to everybody: %d %s", page, code, body)
		}
		if code, body := fetch(list[0].http, page, pair); code != http.StatusOK || page == "/metrics" && !strings.Contains(body, "walle_certificate_expiry_timestamp_seconds 1.") {
			t.Errorf("%s with a certificate: %d %s", page, code, body)
		}
	}

	// A node that runs must not be given up as lost because it was not understood.
	running[0].terminate()
	recovers := []string{"recover", "--data", list[0].data, "--lost", "n2,n3"}
	launch(t, recovers...).wantExit(exitRefused, "--certs should be the same as for walle start")
	launch(t, append(recovers, "--certs", dir)...).wantExit(exitRefused, "node n2 runs at "+list[1].peer)
}

// While a cluster changes to TLS, what was used before must go on working, and the metrics must tell when nobody needs
// it any more.
func TestAcceptInsecure_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n := nodes(t, 1)[0]
	n.launch(t, append(n.alone(), "--accept-insecure")...).wantExit(exitRefused, "--accept-insecure needs --certs")
	dir := certificatesFor(t, n)
	p := n.launch(t, append(n.alone(), "--certs", dir, "--accept-insecure")...)
	n.wantServing(p)
	conn := n.dial(t)
	p.until("named the client", func() bool { return strings.Contains(p.out.String(), "without --accept-insecure\" user=app") })
	plain := get(n.http, "/metrics")
	if !strings.Contains(plain, "walle_insecure_sessions_total 2\n") { // the session, and this request
		t.Errorf("metrics without TLS:\n%s", plain)
	}
	p.until("named the scrape", func() bool { return strings.Contains(p.out.String(), "the HTTP port without TLS") })
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	defer client.CloseIdleConnections()
	if code, body := fetchFrom(client, "https://"+n.http+"/readyz"); code != http.StatusOK {
		t.Errorf("/readyz with TLS: %d %s", code, body)
	}
	if _, err := conn.Exec(t.Context(), "ALTER ROLE walle PASSWORD 'secret'"); err != nil {
		t.Fatal(err)
	}
	for _, scheme := range []string{"http://", "https://"} {
		for page, want := range map[string]int{
			n.http + "/readyz": 200, n.http + "/metrics": 401, n.http + "/debug/pprof/": 401, "walle:secret@" + n.http + "/metrics": 200,
		} {
			if code, body := fetchFrom(client, scheme+page); code != want {
				t.Errorf("%s%s: %d %s", scheme, page, code, body)
			}
		}
	}
	_, body := fetchFrom(client, "https://walle:secret@"+n.http+"/metrics")
	if !strings.Contains(body, "walle_insecure_sessions_total 3\n") {
		t.Errorf("of the requests with a password, only the one without TLS must count:\n%s", body)
	}
}

// TestQuoteParameter: a shell must give psql the connection string that has the value.
func TestQuoteParameter(t *testing.T) {
	for _, value := range []string{"app", "we ird", `it's`, `a"b`, `$HOME`, "a`b", `back\slash`} {
		text, err := exec.Command("sh", "-c", `printf %s "host=h user=`+quoteParameter(value)+`"`).Output()
		if err != nil {
			t.Fatal(err)
		}
		config, err := pgx.ParseConfig(string(text))
		if err != nil || config.User != value {
			t.Errorf("%q is read as %q, %v", value, config.User, err)
		}
	}
}
