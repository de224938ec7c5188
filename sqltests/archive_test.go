package sqltests_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/internal/seaweedfs"
	"github.com/walle-log/walle/sqltests"
	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
)

// archiveScene is a cluster with an archive in a real S3 server. Entries 1 to 3 of each stream have left the nodes.
type archiveScene struct {
	*sqltests.Cluster
	store  *seaweedfs.Server
	proxy  *seaweedfs.Proxy
	writer *pgx.Conn
	client *client.Client
}

// TestArchive_Slow fails where a reader notices that entries have left the nodes, or is not told of a fault of the store.
func TestArchive_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	installed.Series(t, "4.18", "weed", "version")
	a := newArchiveScene(t)
	a.evict(t)
	t.Run("queries", a.testQueries)
	t.Run("index", a.testIndex)
	t.Run("followers", a.testFollowers)
	t.Run("state machine", a.testStateMachine)
	t.Run("retries", a.testRetries)
	t.Run("deleted object", a.testDeletedObject)
	t.Run("slow store", a.testSlowStore)
	t.Run("outage", a.testOutage)
	t.Run("wrong credentials", a.testWrongCredentials)
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newArchiveScene(t *testing.T) *archiveScene {
	store, err := seaweedfs.Open(t.Context(), t.TempDir())
	noError(t, err)
	t.Cleanup(func() { store.Close() })
	l, err := net.Listen("tcp", "127.0.0.1:0")
	noError(t, err)
	a := &archiveScene{store: store, proxy: store.Proxy(l), Cluster: cluster(t, 3, seaweedfs.Env()...)}
	t.Cleanup(func() { a.proxy.Close() })
	a.client, err = client.New(a.AnyDSN())
	noError(t, err)
	t.Cleanup(func() { a.client.Close() })
	a.writer = connect(t, a.DSN(1))
	waitFor(t, a.writer, "3", "SELECT count(*)::text FROM walle.nodes WHERE alive AND cluster_version >= 7")
	mustExec(t, a.writer, a.setArchive())
	return a
}

func (a *archiveScene) setArchive() string {
	return fmt.Sprintf("ALTER CLUSTER SET (archive = 's3://%s/walle', archive_endpoint = '%s')", seaweedfs.Bucket, a.proxy.URL)
}

// evict creates the streams. Each fault has its own, so that no cache has its entries.
func (a *archiveScene) evict(t *testing.T) {
	for name, definition := range map[string]string{
		"carts": "(k text) WITH (writers = 'any', key = 'k')", "payments": "(k text PRIMARY KEY) WITH (writers = 'any')",
		"orders": "(k text) WITH (key = 'k')", "deleted": "(k text) WITH (key = 'k')", "away": "(k text) WITH (key = 'k')",
	} {
		mustExec(t, a.writer, "CREATE STREAM "+name+definition)
		if !strings.Contains(definition, "writers") {
			mustExec(t, a.writer, "CLAIM STREAM "+name,
				fmt.Sprintf("CREATE CONSUMER %s_ordered ON %[1]s WITH (readers = 'any', max_attempts = 1)", name),
				fmt.Sprintf("CREATE CONSUMER %s_any ON %[1]s WITH (readers = 'any', max_attempts = 1, ordered = false)", name))
		}
		mustExec(t, a.writer, "INSERT INTO "+name+" VALUES ('a')", "INSERT INTO "+name+" VALUES ('b'), ('c')")
	}
	a.propose(t, "a", "b", "c")
	for _, name := range texts(t, a.writer, "SELECT name FROM walle.streams") {
		mustExec(t, a.writer, "ALTER STREAM "+name+" SET (local_retention = '1ms')")
	}
	waitFor(t, a.writer, "true", "SELECT bool_and(coalesce(first, 0) > 3)::text FROM walle.replicas")
	mustExec(t, a.writer, "ALTER STREAM orders SET (local_retention = '1d')", "INSERT INTO orders VALUES ('a')")
}

// propose builds a state machine that joins its commands, and returns its state after some more.
func (a *archiveScene) propose(t *testing.T, commands ...string) (result any) {
	state := ""
	r, err := a.client.Replicate(t.Context(), "machine", client.State{
		Apply: func(_ client.Position, command []byte) (any, error) {
			state += string(command)
			return state, nil
		},
	}, client.Options{Create: true})
	noError(t, err)
	defer r.Close()
	_, err = r.Lead(t.Context())
	noError(t, err)
	for _, command := range commands {
		result, err = r.Propose(t.Context(), []byte(command))
		noError(t, err)
	}
	return result
}

// wantColumn checks the first column of a result.
func wantColumn(t *testing.T, conn *pgx.Conn, sql, want string) {
	t.Helper()
	if got := strings.Join(texts(t, conn, sql), " "); got != want {
		t.Errorf("%s: got %q, want %q", sql, got, want)
	}
}

// wantTold checks a statement's error: its code, message, detail and hint.
func wantTold(t *testing.T, conn *pgx.Conn, sql, pattern string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), driverTimeout)
	defer cancel()
	_, err := conn.Exec(ctx, sql)
	e, ok := errors.AsType[*pgconn.PgError](err)
	if !ok || !regexp.MustCompile(pattern).MatchString(strings.Join([]string{e.Code, e.Message, e.Detail, e.Hint}, " ")) {
		t.Errorf("%s: got %#v, want %s", sql, err, pattern)
	}
}

func (a *archiveScene) testQueries(t *testing.T) {
	if plan := explain(t, a.writer, "ANALYZE TABLE orders"); !strings.Contains(plan, "Archive: entries=") {
		t.Error(plan)
	}
	second := one(t, a.writer, "SELECT quote_literal(appended_at::text) FROM orders WHERE entry_id = 2")
	for node := 1; node <= 3; node++ {
		conn := connect(t, a.DSN(node))
		mustExec(t, conn, "SET read_consistency = 'linearizable'")
		wantColumn(t, conn, "SELECT k FROM orders", "a b c a")
		wantColumn(t, conn, "SELECT k FROM orders ORDER BY entry_id DESC", "a c b a")
		wantColumn(t, conn, "SELECT k FROM orders WHERE entry_id = 2", "b")
		wantColumn(t, conn, "SELECT entry_id FROM orders WHERE k = 'a'", "1 4")
		wantColumn(t, conn, "SELECT entry_id FROM orders WHERE appended_at >= "+second, "2 3 4")
		wantColumn(t, conn, "SELECT entry_id FROM orders WHERE appended_at < "+second, "1")
		wantColumn(t, conn, "SELECT concat_ws(' ', count(*), min(entry_id), max(entry_id)) FROM orders", "4 1 4")
	}
}

// consume returns once a new consumer of a stream has got the entries 1 to n.
func (a *archiveScene) consume(t *testing.T, stream string, n int64) {
	ctx, stop := context.WithTimeout(t.Context(), driverTimeout)
	defer stop()
	var got int64
	err := a.client.Consume(ctx, stream+"_one", client.ConsumeOptions{CreateOn: stream}, func(_ context.Context, e client.Entry) error {
		got++
		if e.Position.Entry != got {
			return fmt.Errorf("unexpected entry %v", e.Position)
		}
		if got == n {
			stop()
		}
		return nil
	})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("after %d entries: %v", got, err)
	}
}

func (a *archiveScene) testFollowers(t *testing.T) {
	noError(t, follow(t, a.DSN(2), "TAIL STREAM orders FROM 1", nil).rows(4))
	a.consume(t, "orders", 4)
	wantColumn(t, a.writer, "RECEIVE FROM orders_any LIMIT 9 WAIT '1min'", "1 2 3 4")
	wantColumn(t, a.writer, "RECEIVE FROM orders_ordered LIMIT 9 WAIT '1min'", "1 2 3") // entry 4 waits for its key
	r := newReplica(t, a.DSN(3))
	r.create("slot", false)
	r.must(r.start("slot", "orders", 0))
	r.receives("1 k=a", "2 k=b, 3 k=c", "4 k=a")
}

func (a *archiveScene) testStateMachine(t *testing.T) {
	if state := a.propose(t, "d"); state != "abcd" {
		t.Errorf("the state is %q", state)
	}
}

// testRetries restarts the nodes first, so that no sequencer remembers its keys.
func (a *archiveScene) testRetries(t *testing.T) {
	wantColumn(t, a.writer, "INSERT INTO orders (entry_id, k) VALUES (1, 'a') ON CONFLICT DO NOTHING RETURNING k", "")
	wantTold(t, a.writer, "INSERT INTO orders (entry_id, k) VALUES (1, 'other') ON CONFLICT DO NOTHING", "^23505")
	a.KillAll()
	noError(t, a.StartAll(t.Context()))
	conn := connect(t, a.DSN(2))
	waitFor(t, conn, "well", "SELECT status FROM walle.health LIMIT 1")
	wantColumn(t, conn, "INSERT INTO carts (k, version) VALUES ('a', 1) ON CONFLICT DO NOTHING RETURNING k", "")
	wantTold(t, conn, "INSERT INTO carts (k, version) VALUES ('b', 1)", "^23505 .*current version is 1")
	wantColumn(t, conn, "INSERT INTO carts VALUES ('c') RETURNING version", "2")
	wantColumn(t, conn, "INSERT INTO payments VALUES ('a'), ('d') ON CONFLICT DO NOTHING RETURNING k", "d")
}

// readsOf returns statements that need the first entry of a stream.
func readsOf(stream string) []string {
	return []string{"TABLE " + stream, "TAIL STREAM " + stream + " FROM 1", "SELECT * FROM " + stream + " WHERE k = 'a'",
		"RECEIVE FROM " + stream + "_any WAIT '1min'", "RECEIVE FROM " + stream + "_ordered WAIT '1min'"}
}

const healthyConsumers = "SELECT bool_and(state <> 'lost' AND parked + in_flight = 0)::text FROM walle.consumers WHERE stream = "

func (a *archiveScene) testDeletedObject(t *testing.T) {
	conn := connect(t, a.DSN(1))
	folder := one(t, conn, "SELECT '/entries/' || stream_id || '/' FROM walle.streams WHERE name = 'deleted'")
	noError(t, a.store.Remove(t.Context(), folder))
	for _, sql := range readsOf("deleted") {
		wantTold(t, conn, sql, "^XX001 .* entries 1 to 3 .* missing.*"+folder+".* Put the object back")
	}
	waitFor(t, conn, "true", healthyConsumers+"'deleted'")
	waitFor(t, conn, "degraded", `SELECT status FROM walle.health WHERE problem = 'archive_damaged' AND reason ~ '"deleted".*s3://'`)
	mustExec(t, conn, "CREATE ROLE ordinary", "GRANT SELECT ON deleted TO ordinary", "SET ROLE ordinary")
	wantTold(t, conn, "SELECT * FROM deleted", "^XX001 [^/]* missing. Put the object back")
	wantColumn(t, conn, "SELECT (detail ~ 's3:')::text FROM walle.verify_archive('deleted')", "false")
}

// testSlowStore: heartbeats must not keep a follower from finishing its requests. Some node has yet to list the objects.
func (a *archiveScene) testSlowStore(t *testing.T) {
	a.proxy.Impose(seaweedfs.Fault{Delay: 50 * time.Millisecond})
	defer a.proxy.Impose(seaweedfs.Fault{})
	for node := 1; node <= 3; node++ {
		conn := connect(t, a.DSN(node))
		mustExec(t, conn, "SET heartbeat_interval = '10ms'", "SET statement_timeout = '30s'")
		wantColumn(t, conn, "SELECT k FROM tail('orders', 1) LIMIT 4", "a b c a")
	}
}

func (a *archiveScene) testOutage(t *testing.T) {
	a.proxy.Impose(seaweedfs.Fault{Away: true})
	var failing, surviving sync.WaitGroup
	surviving.Go(func() { a.consume(t, "away", 3) })
	for _, sql := range readsOf("away") {
		conn := connect(t, a.DSN(1))
		mustExec(t, conn, "SET heartbeat_interval = '100ms'")
		failing.Go(func() { wantTold(t, conn, sql, "^58030 .* is in the archive.* walle.health") })
	}
	failing.Wait()
	a.proxy.Impose(seaweedfs.Fault{})
	surviving.Wait()
	conn := connect(t, a.DSN(1))
	waitFor(t, conn, "true", healthyConsumers+"'away'")
	wantColumn(t, conn, "RECEIVE FROM away_any LIMIT 9 WAIT '1min'", "1 2 3")
}

func (a *archiveScene) testWrongCredentials(t *testing.T) {
	conn := connect(t, cluster(t, 1, append(seaweedfs.Env(), "AWS_SECRET_ACCESS_KEY=wrong")...).DSN(1))
	wantTold(t, conn, a.setArchive(), `^58030 node "n1" cannot use the archive .*SignatureDoesNotMatch.* credentials`)
	wantColumn(t, conn, "SELECT count(*) FROM walle.archive", "0")
}
