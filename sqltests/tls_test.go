package sqltests_test

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/sqltests"
	"github.com/walle-log/walle/tools/longtest"
)

// secureCluster starts nodes with the certificates in dir, which end with the test.
func secureCluster(t *testing.T, dir string, n int) *sqltests.Cluster {
	t.Helper()
	c, err := sqltests.StartSecureCluster(t.Context(), walleBinary(t), t.TempDir(), dir, n)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.Logs())
		}
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	return c
}

// TestClientsTLS_Slow fails where an application cannot use the certificates as walle cert makes them, or meets something
// on a connection with TLS that it does not meet on one without.
func TestClientsTLS_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "certs")
	testClients(t, secureCluster(t, dir, 2))
}

// TestClientsPassword_Slow fails where an application cannot log in with a password, or cannot bind it to the connection.
func TestClientsPassword_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := secureCluster(t, filepath.Join(t.TempDir(), "certs"), 2)
	mustExec(t, connect(t, c.DSN(1)), "ALTER USER walle PASSWORD 'secret'")
	c.UsePassword("secret")
	testClients(t, c)
}

// testClients runs applications that connect with TLS.
func testClients(t *testing.T, c *sqltests.Cluster) {
	for name, test := range map[string]func(*testing.T, *sqltests.Cluster){
		"psycopg": testPsycopg,
		"asyncpg": testAsyncpg,
		"JDBC": func(t *testing.T, c *sqltests.Cluster) {
			url := func(node int) string {
				u, err := url.Parse(c.DSN(node))
				if err != nil {
					t.Fatal(err)
				}
				password, _ := u.User.Password()
				return fmt.Sprintf("jdbc:postgresql://%s%s?%s&user=%s&password=%s", u.Host, u.Path, strings.Replace(u.RawQuery, "user.walle.key", "user.walle.pk8", 1), u.User.Username(), password)
			}
			application(t, append(java(t), "testdata/jdbc/App.java", url(1), url(2))...)
		},
		"node-postgres": testNode("node_postgres.js"),
		"lib/pq":        testGo("./libpq"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, c)
		})
	}
}

// TestClustersTLS_Slow fails where a node passes a client on to another cluster without TLS, or where a client gets in there
// that has shown its certificate only to the node in the middle.
func TestClustersTLS_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "certs")
	us, eu, open := secureCluster(t, dir, 1), secureCluster(t, dir, 1), cluster(t, 1)
	conn := connect(t, us.DSN(1))
	waitFor(t, connect(t, eu.DSN(1)), "1", "SELECT count(*)::text FROM walle.nodes WHERE alive AND cluster_version >= 4")
	mustExec(t, conn, fmt.Sprintf("CREATE CLUSTER eu WITH (address = '%s')", eu.PeerAddr(1)))
	mustExec(t, conn, fmt.Sprintf("CREATE CLUSTER open WITH (address = '%s', connect = false)", open.PeerAddr(1)))
	_, err := pgx.Connect(t.Context(), through(us, 1, "eu"))
	wantCode(t, "a client certificate through another cluster", err, "28P01")
	mustExec(t, connect(t, eu.DSN(1)), "ALTER USER walle PASSWORD 'secret'")
	connect(t, strings.Replace(through(us, 1, "eu"), "walle@", "walle:secret@", 1))
	_, err = pgx.Connect(t.Context(), through(us, 1, "open"))
	wantCode(t, "a cluster without TLS", err, "57P03")
}

// TestChangeToTLS_Slow fails where a cluster cannot change to TLS without downtime: each node restarts twice, first to
// accept both, then to accept only TLS, while a client appends and its entries must all be there. The cluster has passwords,
// and no step may let a client in that was refused before, or give it other rights.
func TestChangeToTLS_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := cluster(t, 3)
	dir := filepath.Join(t.TempDir(), "certs")
	if err := c.MakeCertificates(t.Context(), dir, 3); err != nil {
		t.Fatal(err)
	}
	mustExec(t, connect(t, c.DSN(1)), "CREATE STREAM busy WITH (lease = '2s')",
		"CREATE USER writer PASSWORD 'secret'", "GRANT INSERT ON busy TO writer", "CREATE USER unproven",
		"CREATE USER locked NOLOGIN PASSWORD 'secret'", "ALTER ROLE walle PASSWORD 'other'")
	withPassword := func(security string) string {
		return fmt.Sprintf("postgres://writer:secret@%s,%s,%s/walle?%s", c.Addr(1), c.Addr(2), c.Addr(3), security)
	}
	restart := func(node int, flags ...string) {
		t.Helper()
		if err := c.Act(t.Context(), node, "stop"); err != nil {
			t.Fatal(err)
		}
		if err := c.Act(t.Context(), node, "start", flags...); err != nil {
			t.Fatal(err)
		}
		wantNothingOpen(t, c.Addr(node))
	}
	old := startAppending(t, "old", withPassword("sslmode=disable"))
	wantNothingOpen(t, c.Addr(1))
	c.UseCertificates(dir)
	for node := range 3 {
		restart(node+1, "--accept-insecure")
		old.progress(t)
	}
	old.end(t)
	client := startAppending(t, "new", withPassword("sslmode=verify-full&sslrootcert="+filepath.Join(dir, "ca.crt")))
	for node := range 3 {
		restart(node+1, "--log-level", "info")
		client.progress(t)
	}
	client.end(t)

	conn := connect(t, c.DSN(3))
	for _, a := range []*appending{old, client} {
		var found int
		if err := conn.QueryRow(t.Context(), "SELECT count(DISTINCT data) FROM busy WHERE convert_from(data, 'UTF8') = ANY ($1)", a.acknowledged).Scan(&found); err != nil || found != len(a.acknowledged) {
			t.Errorf("%d of %d acknowledged entries of the %s client are there: %v", found, len(a.acknowledged), a.name, err)
		}
		t.Logf("%s client: %d entries, none for at most %v", a.name, len(a.acknowledged), a.pause)
		if a.pause > maxPause {
			t.Errorf("the %s client could append nothing for %v", a.name, a.pause)
		}
	}
	_, err := pgx.Connect(t.Context(), withPassword("sslmode=disable"))
	wantCode(t, "a client without TLS at the end", err, "28000")
}

// TestRolesForTLS_Slow fails if the transaction of "Migrate a running cluster to TLS" does not hand a stream to its new role.
func TestRolesForTLS_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	page, err := os.ReadFile("../docs/operations/certificates.md")
	if err != nil {
		t.Fatal(err)
	}
	c := cluster(t, 1)
	transaction := regexp.MustCompile(`(?s)BEGIN;.*?COMMIT;`).Find(page)
	mustExec(t, connect(t, c.DSN(1)), "CREATE STREAM orders", string(transaction))
	mustExec(t, connect(t, "postgres://app@"+c.Addr(1)+"/walle"), "SET ROLE app", "SELECT * FROM orders")
}

// wantNothingOpen fails if a node of TestChangeToTLS_Slow admits a client without its password, or lets the writer read.
func wantNothingOpen(t *testing.T, addr string) {
	t.Helper()
	for _, mode := range []string{"disable", "prefer"} {
		for _, login := range []string{"walle:wrong", "unproven", "locked:secret", "nobody"} {
			_, err := pgx.Connect(t.Context(), "postgres://"+login+"@"+addr+"/walle?sslmode="+mode)
			if err == nil || !strings.Contains(err.Error(), "(SQLSTATE 28") {
				t.Errorf("%s with sslmode=%s: %v", login, mode, err)
			}
		}
	}
	conn := connect(t, "postgres://writer:secret@"+addr+"/walle?sslmode=prefer")
	_, err := conn.Exec(t.Context(), "SELECT * FROM busy")
	wantCode(t, "a read by the writer", err, "42501")
}

// maxPause is how long a client may be without an acknowledgement while nodes restart one after the other: after its
// restart, a replica lets no other writer in before the old lease has ended.
const maxPause = 8 * time.Second

// appending is a client that appends one entry after the other, and connects to the next node when its own stops.
type appending struct {
	name         string
	stop         context.CancelFunc
	ended        chan struct{}
	beat         chan struct{} // has an item for each acknowledged entry, if anybody waits
	acknowledged []string      // valid after end, as is pause
	pause        time.Duration // the longest time without an acknowledgement
}

func startAppending(t *testing.T, name, dsn string) *appending {
	ctx, stop := context.WithCancel(t.Context())
	a := &appending{name: name, stop: stop, ended: make(chan struct{}), beat: make(chan struct{})}
	go func() {
		defer close(a.ended)
		last := time.Now()
		for ctx.Err() == nil {
			a.session(ctx, dsn, &last)
		}
	}()
	t.Cleanup(stop)
	return a
}

// session appends until an error, which the next session goes on after.
func (a *appending) session(ctx context.Context, dsn string, last *time.Time) {
	conn, err := pgx.Connect(ctx, dsn)
	if err != nil {
		return
	}
	defer conn.Close(context.WithoutCancel(ctx))
	if _, err := conn.Exec(ctx, "CLAIM STREAM busy"); err != nil {
		return
	}
	for i := len(a.acknowledged); ; i++ {
		data := fmt.Sprintf("%s %d", a.name, i)
		if _, err := conn.Exec(ctx, "INSERT INTO busy VALUES ($1)", data); err != nil {
			return
		}
		a.acknowledged = append(a.acknowledged, data)
		now := time.Now()
		a.pause, *last = max(a.pause, now.Sub(*last)), now
		select {
		case a.beat <- struct{}{}:
		default:
		}
	}
}

// progress waits until the client has appended some more entries.
func (a *appending) progress(t *testing.T) {
	t.Helper()
	for range 20 {
		select {
		case <-a.beat:
		case <-time.After(time.Minute):
			t.Fatalf("the %s client appends nothing any more", a.name)
		}
	}
}

func (a *appending) end(t *testing.T) {
	t.Helper()
	a.stop()
	<-a.ended
}
