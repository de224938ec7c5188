package sqltests_test

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/sqltests"
	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/rig/pgrig"
)

// testPgBouncer goes through PgBouncer to two nodes: in session mode to append, and in transaction mode, in which
// clients share a session, to read and to append to a shared stream.
func testPgBouncer(t *testing.T, c *sqltests.Cluster) {
	addr, _ := freePort(t)
	host1, port1 := c.HostPort(1)
	host2, port2 := c.HostPort(2)
	args, err := pgrig.Pooler(t.TempDir(), addr,
		fmt.Sprintf("walle = host=%s port=%s user=app pool_size=1", host1, port1),
		fmt.Sprintf("reads = host=%s port=%s user=app pool_size=1 dbname=walle pool_mode=transaction", host2, port2),
		fmt.Sprintf("many = host=%s port=%s user=careful dbname=walle", host1, port1))
	if err != nil {
		t.Fatal(err)
	}
	serve(t, "pgbouncer", args...)
	claimThroughPool(t, fmt.Sprintf("postgres://app@%s/walle?sslmode=disable", addr), "pgbouncer")
	leaseOutlastsClient(t, fmt.Sprintf("postgres://app@%s/walle?sslmode=disable", addr), "pgbouncer_leader")
	goClientThroughPool(t, fmt.Sprintf("postgres://app@%s/many?sslmode=disable", addr), c.DSN(1))

	reads := fmt.Sprintf("postgres://app@%s/reads?sslmode=disable&default_query_exec_mode=exec", addr)
	one, two := connect(t, reads), connect(t, reads)
	for _, conn := range []*pgx.Conn{one, two, one} {
		waitFor(t, conn, "1", "SELECT count(*)::text FROM pgbouncer WHERE length(data) = 8")
	}
	mustExec(t, one, "CREATE STREAM pooled (cart text) WITH (writers = 'any', key = 'cart')")
	for i, conn := range []*pgx.Conn{one, two, one} {
		mustExec(t, conn, "BEGIN", "INSERT INTO pooled VALUES ('c7')", "COMMIT")
		if last := conn.PgConn().ParameterStatus("walle.last_entry_id"); last != fmt.Sprint(2*i+1) {
			t.Errorf("COMMIT reports entry %q, want %d", last, 2*i+1)
		}
		var version int
		err := conn.QueryRow(t.Context(), "INSERT INTO pooled VALUES ($1) RETURNING version", "c7").Scan(&version)
		if err != nil || version != 2*i+2 {
			t.Errorf("version %d, %v; want %d", version, err, 2*i+2)
		}
	}
	_, err = two.Exec(t.Context(), "INSERT INTO pooled (cart, version) VALUES ('c7', 6)")
	wantCode(t, "a version that another client has appended", err, "23505")

	const claim = "CLAIM STREAM pooled_leader NOWAIT WITH (renew = 'client')"
	mustExec(t, one, "CREATE STREAM pooled_leader WITH (lease = '1h')", claim)
	_, err = two.Exec(t.Context(), claim)
	wantCode(t, "the claim of a second client in the same session", err, "55006")

	t.Run("walle.read with JDBC", func(t *testing.T) {
		application(t, append(java(t), "testdata/jdbc/Follow.java", "jdbc:postgresql://"+c.Addr(1)+"/walle?user=app",
			"jdbc:postgresql://"+addr+"/reads?user=app&prepareThreshold=0")...)
	})
}

// leaseOutlastsClient fails where a pool that has one session ends the lease of a client whose connection has broken.
func leaseOutlastsClient(t *testing.T, dsn, stream string) {
	t.Helper()
	claim := "CLAIM STREAM " + stream + " NOWAIT"
	anna := connect(t, dsn)
	mustExec(t, anna, "CREATE STREAM "+stream+" WITH (lease = '1h')", claim+" WITH (token = 'anna', attempt = 1)")
	anna.PgConn().Conn().Close()
	next := connect(t, dsn)
	_, err := next.Exec(t.Context(), claim)
	wantCode(t, "a rival's claim", err, "55P03")
	mustExec(t, next, claim+" WITH (token = 'anna', attempt = 2)", "RELEASE STREAM "+stream, claim)
	next.Close(t.Context())
}

// goClientThroughPool fails unless the node trusts the ACKs of package client, although a pool drops the settings of its
// login. The client reads on another connection, so a strict role would be refused.
func goClientThroughPool(t *testing.T, pooled, direct string) {
	admin := connect(t, direct)
	mustExec(t, admin, "CREATE STREAM declared WITH (writers = 'any')", "INSERT INTO declared VALUES ('x')",
		"CREATE ROLE careful LOGIN SUPERUSER", "ALTER ROLE careful SET strict = on")
	c, err := client.New(pooled)
	if err != nil {
		t.Fatal(err)
	}
	var consuming sync.WaitGroup
	defer consuming.Wait()
	defer c.Close()
	consuming.Go(func() {
		ignore := func(context.Context, client.Entry) error { return nil }
		t.Log(c.Consume(t.Context(), "declared", client.ConsumeOptions{CreateOn: "declared"}, ignore))
	})
	waitFor(t, admin, "1", "SELECT count(*)::text FROM walle.consumers WHERE name = 'declared' AND entry_id = 1")
}

// testPgpool goes through Pgpool-II, which has to be in its raw mode: there is no primary here that it could look for.
func testPgpool(t *testing.T, c *sqltests.Cluster) {
	installed.Series(t, "4.3", "pgpool", "--version")
	addr, listen := freePort(t)
	host, port := c.HostPort(1)
	dir := t.TempDir()
	config := writeConfig(t, "pgpool.conf", fmt.Sprintf(`
backend_clustering_mode = 'raw'
backend_hostname0 = '%s'
backend_port0 = %s
listen_addresses = '127.0.0.1'
port = %d
unix_socket_directories = '%[4]s'
pcp_listen_addresses = ''
pcp_socket_dir = '%[4]s'
pid_file_name = '%[4]s/pid'
logdir = '%[4]s'
num_init_children = 1
`, host, port, listen, dir))
	none := writeConfig(t, "none", "")
	serve(t, "pgpool", "-n", "-f", config, "-a", none, "-F", none)
	claimThroughPool(t, fmt.Sprintf("postgres://app@%s/walle?sslmode=disable", addr), "pgpool")
}

// claimThroughPool fails where a client of a pool that has one session gets the claim of the client before it.
func claimThroughPool(t *testing.T, dsn, stream string) {
	t.Helper()
	var first *pgx.Conn
	soon(t, func() (err error) {
		first, err = pgx.Connect(t.Context(), dsn)
		return err
	})
	mustExec(t, first, "CREATE STREAM "+stream, "CLAIM STREAM "+stream, "INSERT INTO "+stream+" (data) VALUES ('appended')")
	first.Close(t.Context())
	second := connect(t, dsn)
	_, err := second.Exec(t.Context(), "INSERT INTO "+stream+" (data) VALUES ('x')")
	wantCode(t, "an append of the next client", err, "55000")
	mustExec(t, second, "CLAIM STREAM "+stream+" NOWAIT", "INSERT INTO "+stream+" (data) VALUES ('x')")
	second.Close(t.Context())
}
