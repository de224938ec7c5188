package sqltests_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/sqltests"
	"github.com/walle-log/walle/tools/longtest"
)

// through is the address of a database at a node.
func through(c *sqltests.Cluster, node int, database string) string {
	return strings.Replace(c.DSN(node), "/walle?", "/"+database+"?", 1)
}

func one(t *testing.T, conn *pgx.Conn, sql string) (value string) {
	t.Helper()
	if err := conn.QueryRow(t.Context(), sql).Scan(&value); err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	return value
}

// TestClusters_Slow fails where a client does not reach another cluster by its name, or notices on the way that its
// session is not on the node that it has connected to.
func TestClusters_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	us, eu := cluster(t, 1), cluster(t, 3)
	conn := connect(t, us.DSN(1))
	for node := range 2 { // each tells us the nodes that it is connected to
		waitFor(t, connect(t, eu.DSN(node+1)), "3", "SELECT count(*)::text FROM walle.nodes WHERE alive AND cluster_version >= 4")
	}
	create := fmt.Sprintf("CREATE CLUSTER eu WITH (address = '%s,%s')", eu.PeerAddr(1), eu.PeerAddr(2))
	mustExec(t, conn, create)
	t.Run("statements", func(t *testing.T) { testClusterStatements(t, conn, us, eu, create) })
	t.Run("session", func(t *testing.T) { testRelayedSession(t, us, eu) })
	t.Run("cancel", func(t *testing.T) { testRelayedCancel(t, connect(t, through(us, 1, "eu"))) })
	t.Run("each other", func(t *testing.T) { testEachOther(t, us, eu) })
	t.Run("JDBC", func(t *testing.T) {
		url := fmt.Sprintf("jdbc:postgresql://%s/eu?user=app", us.Addr(1))
		application(t, append(java(t), "testdata/jdbc/App.java", url, url)...)
	})
	t.Run("psycopg", func(t *testing.T) {
		application(t, python(t, "psycopg"), "testdata/psycopg_app.py", through(us, 1, "eu"), through(us, 1, "eu"))
	})
	t.Run("node fails", func(t *testing.T) { testOtherNodeFails(t, us, eu) })
	t.Run("cluster fails", func(t *testing.T) { testOtherClusterFails(t, conn, us, eu) })
	t.Run("stop", func(t *testing.T) { testStopRelaying(t, us) })
}

func testClusterStatements(t *testing.T, conn *pgx.Conn, us, eu *sqltests.Cluster, create string) {
	wantFailure := func(sql, code, text string) {
		t.Helper()
		_, err := conn.Exec(t.Context(), sql)
		wantCode(t, sql, err, code)
		var told *pgconn.PgError
		if errors.As(err, &told) && !strings.Contains(told.Message+"\n"+told.Detail, text) {
			t.Errorf("%s: %s %s, want %q", sql, told.Message, told.Detail, text)
		}
	}
	_, err := conn.Exec(t.Context(), create)
	wantCode(t, create, err, "42P04")
	mustExec(t, conn, strings.Replace(create, "CLUSTER", "CLUSTER IF NOT EXISTS", 1))
	address := func(format string, args ...any) string {
		return fmt.Sprintf("CREATE CLUSTER x WITH (address = '"+format+"')", args...)
	}
	wantFailure(address(us.PeerAddr(1)), "22023", "is a node of this cluster")
	wantFailure(address("%s,%s", eu.PeerAddr(1), us.PeerAddr(1)), "22023", "is a node of this cluster")
	wantFailure(address(eu.Addr(1)), "08001", "no node of WALLE, or not its --peer address")

	const name = `Süd "1", {x} %s`
	quoted := pgx.Identifier{name}.Sanitize()
	mustExec(t, conn, strings.Replace(create, "eu", quoted, 1))
	wantFailure("ALTER CLUSTER eu RENAME TO "+quoted, "42P04", name)
	if got := one(t, conn, "SELECT string_agg(datname, '|' ORDER BY datname) FROM pg_database"); got != name+"|eu|walle" {
		t.Errorf("the databases are %s", got)
	}
	const sizes = "SELECT string_agg(datname, '|' ORDER BY datname) FROM pg_database WHERE pg_database_size(datname) IS NULL AND pg_database_size(oid) IS NULL"
	if got := one(t, conn, sizes); got != name+"|eu" {
		t.Errorf("the databases without a size are %s", got)
	}
	config, err := pgx.ParseConfig(us.DSN(1))
	if err != nil {
		t.Fatal(err)
	}
	config.Database = name
	named, err := pgx.ConnectConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	if got := one(t, named, "SELECT current_database()"); got != name {
		t.Errorf("connected to %s", got)
	}
	if err := named.Close(t.Context()); err != nil {
		t.Error(err)
	}
	mustExec(t, conn, "ALTER CLUSTER "+quoted+" RENAME TO south", "DROP CLUSTER south")
	_, err = pgx.Connect(t.Context(), through(us, 1, "south"))
	wantCode(t, "connect to a dropped cluster", err, "3D000")
	const row = "SELECT name || ' ' || address || ' ' || reachable || ' ' || cardinality(nodes) || ' ' || sessions FROM walle.clusters"
	if got, want := one(t, conn, row), fmt.Sprintf("eu %s,%s true 3 0", eu.PeerAddr(1), eu.PeerAddr(2)); got != want {
		t.Errorf("walle.clusters has %s, want %s", got, want)
	}
}

// testRelayedSession claims, appends and reads through a node of another cluster, also more than fits into the buffers
// on the way.
func testRelayedSession(t *testing.T, us, eu *sqltests.Cluster) {
	conn := connect(t, through(us, 1, "eu"))
	mustExec(t, conn, "CREATE STREAM far WITH (lease = '1h')", "CLAIM STREAM far")
	const rows, size = 40, 300_000
	payload := strings.Repeat("x", size)
	for range rows {
		mustExec(t, conn, "INSERT INTO eu.public.far (data) VALUES ('"+payload+"')")
	}
	read, bytes := 0, 0
	answer, err := conn.Query(t.Context(), "SELECT data FROM far")
	if err != nil {
		t.Fatal(err)
	}
	for answer.Next() {
		read, bytes = read+1, bytes+len(answer.RawValues()[0])
	}
	if answer.Err() != nil || read != rows || bytes != rows*size {
		t.Errorf("read %d entries of %d bytes: %v", read, bytes, answer.Err())
	}
	if err := conn.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	// A session that is closed cleanly releases its streams: nobody waits for the lease.
	mustExec(t, connect(t, eu.DSN(2)), "CLAIM STREAM far")
}

func testRelayedCancel(t *testing.T, conn *pgx.Conn) {
	mustExec(t, conn, "CREATE STREAM quiet")
	ended := make(chan error, 1)
	go func() {
		_, err := conn.PgConn().Exec(context.Background(), "TAIL STREAM quiet").ReadAll()
		ended <- err
	}()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for range tick.C { // a cancel that comes before the statement has no effect
		if err := conn.PgConn().CancelRequest(t.Context()); err != nil {
			t.Fatal(err)
		}
		select {
		case err := <-ended:
			wantCode(t, "a cancelled TAIL", err, "57014")
			mustExec(t, conn, "SELECT 1")
			return
		default:
		}
	}
}

// testEachOther lets the other cluster name this one, also by the name that it has itself here.
func testEachOther(t *testing.T, us, eu *sqltests.Cluster) {
	far := connect(t, eu.DSN(3))
	for _, name := range []string{"us", "eu"} {
		mustExec(t, far, fmt.Sprintf("CREATE CLUSTER %s WITH (address = '%s')", name, us.PeerAddr(1)))
	}
	mustExec(t, connect(t, us.DSN(1)), "CREATE STREAM only_us")
	for dsn, want := range map[string]string{through(us, 1, "eu"): "0", through(eu, 1, "us"): "1", through(eu, 2, "eu"): "1"} {
		if got := one(t, connect(t, dsn), "SELECT count(*)::text FROM walle.streams WHERE name = 'only_us'"); got != want {
			t.Errorf("%s leads to a cluster with %s of the streams of us, want %s", dsn, got, want)
		}
	}
	// With a name of its own, a cluster is the same database on all nodes of both.
	mustExec(t, far, "DROP CLUSTER us", "DROP CLUSTER eu", "ALTER CLUSTER walle RENAME TO home", "ALTER CLUSTER walle RENAME TO eu")
	for _, dsn := range []string{through(us, 1, "eu"), through(eu, 1, "eu"), through(eu, 2, "eu")} {
		if got := one(t, connect(t, dsn), "SELECT current_database() || count(*) FROM walle.streams WHERE name = 'only_us'"); got != "eu0" {
			t.Errorf("%s leads to %s", dsn, got)
		}
	}
	_, err := pgx.Connect(t.Context(), through(eu, 2, "home"))
	wantCode(t, "connect to the old name", err, "3D000")
}

// testOtherNodeFails kills the node of a session, and connects again at once.
func testOtherNodeFails(t *testing.T, us, eu *sqltests.Cluster) {
	conn := connect(t, through(us, 1, "eu"))
	var node int
	if _, err := fmt.Sscanf(one(t, conn, "SHOW walle.node"), "n%d", &node); err != nil {
		t.Fatal(err)
	}
	if err := eu.Act(t.Context(), node, "kill"); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Exec(t.Context(), "SELECT 1"); err == nil || !conn.IsClosed() {
		t.Errorf("the session goes on without its node: %v", err)
	}
	for range 5 {
		mustExec(t, connect(t, through(us, 1, "eu")), "SELECT 1")
	}
}

// testOtherClusterFails stops the other cluster. Clients must be told so, and this cluster must go on.
func testOtherClusterFails(t *testing.T, conn *pgx.Conn, us, eu *sqltests.Cluster) {
	eu.KillAll()
	_, err := pgx.Connect(t.Context(), through(us, 1, "eu"))
	wantCode(t, "connect to a cluster that is down", err, "57P03")
	soon(t, func() error {
		got := one(t, conn, "SELECT reachable::text || ' ' || coalesce(detail, '') FROM walle.clusters")
		if !strings.HasPrefix(got, "false ") || !strings.Contains(got, eu.PeerAddr(1)+": connection refused") {
			return fmt.Errorf("walle.clusters says %s", got)
		}
		return nil
	})
	create := fmt.Sprintf("CREATE CLUSTER later WITH (address = '%s'", eu.PeerAddr(2))
	_, err = conn.Exec(t.Context(), create+")")
	wantCode(t, "name a cluster that is down", err, "08001")
	mustExec(t, conn, create+", connect = false)")
	if err := eu.StartAll(t.Context()); err != nil {
		t.Fatal(err)
	}
	soon(t, func() error {
		later, err := pgx.Connect(t.Context(), through(us, 1, "later"))
		if err != nil {
			return err
		}
		return later.Close(t.Context())
	})
}

// testStopRelaying stops the node in the middle. Its relayed sessions must end like its own.
func testStopRelaying(t *testing.T, us *sqltests.Cluster) {
	idle, busy := connect(t, through(us, 1, "eu")), connect(t, through(us, 1, "eu"))
	mustExec(t, busy, "CREATE STREAM last", "CLAIM STREAM last", "BEGIN", "INSERT INTO last (data) VALUES ('x')")
	stopped := make(chan error, 1)
	go func() { stopped <- us.Act(t.Context(), 1, "stop") }()
	wantCode(t, "an idle session", idle.PgConn().WaitForNotification(t.Context()), "57P01")
	mustExec(t, busy, "INSERT INTO last (data) VALUES ('y')", "COMMIT")
	wantCode(t, "a session after its transaction", busy.PgConn().WaitForNotification(t.Context()), "57P01")
	if err := <-stopped; err != nil {
		t.Error(err)
	}
}
