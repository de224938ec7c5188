package client

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"
)

// withoutVariables removes libpq's variables for the duration of a test.
func withoutVariables(t *testing.T) {
	for _, assignment := range os.Environ() {
		if name, _, _ := strings.Cut(assignment, "="); strings.HasPrefix(name, "PG") {
			t.Setenv(name, "")
		}
	}
}

func describe(cfg *pgx.ConnConfig) string {
	text := fmt.Sprintf("%s:%s %s %v %s:%d,%t", cfg.User, cfg.Password, cfg.Database, cfg.RuntimeParams,
		cfg.Host, cfg.Port, cfg.TLSConfig != nil)
	for _, f := range cfg.Fallbacks {
		text += fmt.Sprintf(" %s:%d,%t", f.Host, f.Port, f.TLSConfig != nil)
	}
	return text
}

// An address must mean what its long form means to pgx.
func TestAddresses(t *testing.T) {
	withoutVariables(t)
	for dsn, long := range map[string]string{
		"db1:7000":                      "postgres://db1:7000/walle",
		"db1, db2:7000,[::1]":           "postgres://db1:7432,db2:7000,[::1]:7432/walle",
		"app:pw@db1/eu?sslmode=allow":   "postgres://app:pw@db1:7432/eu?sslmode=allow",
		"postgres://db1":                "postgres://db1/walle",
		"postgres://a,b/d":              "",
		"postgres://%2Ftmp/d":           "",
		"postgresql:///d?host=h&user=u": "",
		"postgres://h/d?ssl=true":       "",
		"postgres://a%40b:p%2F:w+?'%5C@h:1,[::1]:2/d?application_name=a%20b&": "",
		`host=a,b port = 1,2 dbname=d password='it\'s \\ a secret' user=a\ b`: "",
		" host=h database=d password=it's options=":                           "",
	} {
		if long == "" {
			long = dsn
		}
		want, err := pgx.ParseConfig(long)
		if err != nil {
			t.Fatal(err)
		}
		want.RuntimeParams["client_encoding"] = "UTF8"
		got, err := Flags{DSN: dsn}.Config(nil)
		if err != nil {
			t.Errorf("%s: %v", dsn, err)
		} else if describe(got) != describe(want) {
			t.Errorf("%s is\n%s, want\n%s", dsn, describe(got), describe(want))
		}
	}
}

// A mistyped address must be refused without any part of its password.
func TestErrorsHaveNoPassword(t *testing.T) {
	withoutVariables(t)
	for _, dsn := range []string{
		"postgres://app:hun@ter@h/walle", "postgres://app:hun/ter@h/walle", "postgres://app:12/hunter@h/walle",
		"postgres://app:hunter%zz@h", "postgres://app:hunter", "postgres://app:hunter@h:99999", "http://app:hunter@h",
		"postgres://h/d?password=hun&ter", "postgres://app:hunter@h?sslmode=what", "app:hun@ter@h",
		"password=hun ter host=h", "password='hunter host=h", `password='hun\' ter' host=h sslmode=what`,
		"sslpassword=hunter port=x", "password=hunter statement_cache_capacity=x",
	} {
		_, err := Flags{DSN: dsn}.Config(nil)
		if err == nil || strings.Contains(err.Error(), "hun") || strings.Contains(err.Error(), "ter\"") {
			t.Errorf("%s: %v", dsn, err)
		}
	}
}

func TestRedact(t *testing.T) {
	for arg, want := range map[string]string{
		"postgres://app:secret@h:1/d":           "postgres://app:xxxxx@h:1/d",
		"-dsn=postgres://app:s@c/r t@h":         "-dsn=postgres://app:xxxxx@h",
		`app:se"cret@h`:                         "app:xxxxx@h",
		"postgres://h?password=a b&user=u":      "postgres://h?password=xxxxx&user=u",
		`password = 'a\' b' sslpassword=c&d a=`: "password = xxxxx sslpassword=xxxxx a=",
		"postgres://app@h:1/d":                  "postgres://app@h:1/d",
	} {
		for _, form := range []string{"no file %s", "no file %q"} {
			if got := Redact(fmt.Sprintf(form, arg), []string{arg}); got != fmt.Sprintf(form, want) {
				t.Errorf("%s, want %s", got, want)
			}
		}
	}
	if got := Redact("stream walle", []string{"walle:walle@h"}); got != "stream walle" {
		t.Errorf("a mask in the wrong place gives the password away: %s", got)
	}
}

func TestCertificates(t *testing.T) {
	withoutVariables(t)
	const ca = "sslmode='verify-full' sslrootcert='ca.crt'"
	const app = "sslcert='user.app.crt' sslkey='user.app.key' "
	for _, c := range []struct{ files, dsn, want string }{
		{"ca.crt node.n1.crt", "h", ca},
		{"ca.crt user.app.crt user.app.key", "h", app + ca + " user='app'"},
		{"ca.crt user.app.crt user.walle.crt", "app@h", app + ca},
		{"ca.crt user.app.crt user.walle.crt", "h", "sslkey='user.walle.key' " + ca + " user='walle'"},
		{"ca.crt user.app.crt", "other@h?sslmode=verify-ca", "sslrootcert='ca.crt'"},
		{"ca.crt user.a.crt user.b.c.crt", "h", "for a, b.c; name the role with --dsn ROLE@HOST:PORT or PGUSER"},
		{"ca.crt", "h?sslmode=prefer", "without TLS; leave it out"},
		{"user.app.crt", "h", "ca.crt: no such file or directory"},
	} {
		dir := t.TempDir()
		for name := range strings.FieldsSeq(c.files) {
			if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		_, added, err := Flags{DSN: c.dsn, Certs: dir}.parse()
		got := strings.ReplaceAll(added.conninfo(), dir+"/", "")
		if err != nil {
			got = err.Error()
		}
		if !strings.HasSuffix(got, c.want) {
			t.Errorf("%s with %s: %s, want %s", c.dsn, c.files, got, c.want)
		}
	}
}

// psql must get its passwords, but not as arguments.
func TestPsql(t *testing.T) {
	withoutVariables(t)
	t.Setenv("PGPORT", "1")
	args, env, err := Flags{DSN: "postgres://ann:secret@h/d?sslpassword=phrase"}.Psql(t.Context())
	if got := strings.Join(args, " "); err != nil || got != "--dbname dbname='d' host='h' user='ann'" {
		t.Fatalf("arguments %s, %v", got, err)
	}
	if service, err := os.ReadFile(env["PGSERVICEFILE"]); string(service) != "[walle]\nsslpassword=phrase\n" {
		t.Errorf("service %q, %v", service, err)
	}
	delete(env, "PGSERVICEFILE")
	want := map[string]string{"PGPASSWORD": "secret", "PGSERVICE": "walle", "PGCONNECT_TIMEOUT": "5",
		"PGHOST": "127.0.0.1", "PGUSER": "walle", "PGDATABASE": "walle"}
	if !maps.Equal(env, want) {
		t.Errorf("variables %v, want %v", env, want)
	}
}

// fakeNodes are hosts in memory, by name. "frozen" answers nothing. "freezing" accepts one login and then answers
// nothing. All others accept logins and probes, and never answer a statement.
func fakeNodes(t *testing.T, dsn string) *pgx.ConnConfig {
	cfg, err := pgx.ParseConfig(dsn + " sslmode=disable")
	if err != nil {
		t.Fatal(err)
	}
	cfg.LookupFunc = func(ctx context.Context, host string) ([]string, error) {
		if host == "unresolved" {
			<-ctx.Done()
		}
		return []string{host}, ctx.Err()
	}
	dialed := make(chan struct{}, 100)
	cfg.DialFunc = func(_ context.Context, _, address string) (net.Conn, error) {
		near, far := net.Pipe()
		t.Cleanup(func() { far.Close() })
		dialed <- struct{}{}
		if address != "frozen:1" && (address != "freezing:1" || len(dialed) == 1) {
			go greet(far)
		}
		return near, nil
	}
	setDefaults(cfg)
	return cfg
}

func greet(conn net.Conn) {
	backend := pgproto3.NewBackend(conn, conn)
	first, _ := backend.ReceiveStartupMessage()
	if _, isProbe := first.(*pgproto3.GSSEncRequest); isProbe {
		_, _ = conn.Write([]byte("N"))
		return
	}
	backend.Send(&pgproto3.AuthenticationOk{})
	backend.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
	_ = backend.Flush()
	_, _ = io.Copy(io.Discard, conn)
}

// Hosts that hang must not keep a client from the next one, and a statement may take any time on a node that lives.
func TestNextHost(t *testing.T) {
	withoutVariables(t)
	synctest.Test(t, func(t *testing.T) {
		conn, err := Connect(t.Context(), fakeNodes(t, "host=unresolved,frozen,alive port=1"))
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := conn.Exec(ctx, "CLAIM STREAM s"); ctx.Err() == nil {
			t.Errorf("a waiting statement has failed: %v", err)
		}
		<-conn.PgConn().CleanupDone()
	})
}

// A session must fail when its node freezes.
func TestFrozenSession(t *testing.T) {
	withoutVariables(t)
	synctest.Test(t, func(t *testing.T) {
		conn, err := Connect(t.Context(), fakeNodes(t, "host=freezing port=1"))
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 4*Timeout+time.Second)
		defer cancel()
		_, err = conn.Exec(ctx, "CLAIM STREAM s")
		if err == nil || ctx.Err() != nil || !conn.IsClosed() {
			t.Errorf("error %v, closed: %t", err, conn.IsClosed())
		}
		<-conn.PgConn().CleanupDone()
	})
}
