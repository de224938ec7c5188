package pgfront_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/pgfront"
	"github.com/walle-log/walle/query/tempfile"
)

const (
	userCancelled    = "57014 canceling statement due to user request"
	hasBorrowed      = "SELECT (sum(memory_bytes) >= 512 * 1024)::text FROM walle.roles"
	waitingForMemory = "FROM walle.sessions WHERE state = 'waiting for memory'"
)

// fullNode has used up its account of memory. Its stream s is long enough that a sort needs a workspace.
type fullNode struct {
	*served
	t       *testing.T
	watcher *pgx.Conn
}

func serveFull(t *testing.T) *fullNode {
	s := serve(t, 1, func(c *pgfront.Config) {
		c.MaxConnections, c.QueryMemory = 100, 2<<20 // the heap has more
		c.Temp = tempfile.NewSpace(t.TempDir(), func() (int64, error) { return 1 << 30, nil })
	})
	n := &fullNode{served: s, t: t, watcher: s.connect(0)}
	exec(t, n.watcher, "CREATE STREAM s (n int)", "CLAIM STREAM s", "INSERT INTO s SELECT generate_series(1, 2000)")
	return n
}

// start runs a statement in the background, until it ends or cancel is called. The end of the test calls it too.
func (n *fullNode) start(conn *pgx.Conn, sql, want string) (cancel func()) {
	var running sync.WaitGroup
	running.Go(func() {
		if got := run(conn, sql); got != want {
			n.t.Errorf("%s: got %q, want %q", sql, got, want)
		}
	})
	cancel = func() {
		if err := conn.PgConn().CancelRequest(context.Background()); err != nil {
			n.t.Error(err)
		}
		running.Wait()
	}
	n.t.Cleanup(func() {
		if want == userCancelled {
			cancel()
		}
		running.Wait()
	})
	return cancel
}

// holdWorkspaces takes all workspaces, and returns a function that frees one.
func (n *fullNode) holdWorkspaces() (freeOne func()) {
	var cancels []func()
	for range 64 + 1 {
		cancels = append(cancels, n.start(n.connect(0), "SELECT n FROM s ORDER BY pg_sleep(n * 100)::text", userCancelled))
	}
	eventually(n.t, n.watcher, "true", "SELECT pg_cancel_backend(pid)::text "+waitingForMemory+" LIMIT 1")
	n.awaitWaiting(0)
	return func() {
		cancels[0]()
		cancels[1]() // in case the first has been the one that waited
	}
}

func (n *fullNode) awaitWaiting(sessions int) {
	n.t.Helper()
	eventually(n.t, n.watcher, fmt.Sprint(sessions), "SELECT count(*)::text "+waitingForMemory)
}

// TestWorkspaces fails if a full node lets any number of long queries run, refuses one that could wait, or makes a short
// or a plain read wait.
func TestWorkspaces(t *testing.T) {
	n := serveFull(t)
	exec(t, n.connect(0), "BEGIN", "DECLARE finished NO SCROLL CURSOR FOR SELECT n % 2 FROM s GROUP BY 1", "FETCH ALL finished")
	eventually(t, n.watcher, "false", hasBorrowed)
	n.start(n.connect(0), "SELECT pg_sleep(100) FROM (SELECT FROM generate_series(1, 5000) n ORDER BY -n OFFSET 1) spilled", userCancelled)
	eventually(t, n.watcher, "true", hasBorrowed)

	freeOne := n.holdWorkspaces()
	long := []string{"SELECT n FROM s ORDER BY -n", "SELECT FROM s a JOIN s b USING (n)", "SELECT FROM s GROUP BY n % 7",
		"SELECT DISTINCT n % 7 FROM s", "TABLE s EXCEPT TABLE s", "SELECT rank() OVER (ORDER BY -n) FROM s",
		"SELECT FROM (TABLE s LIMIT 1500) s ORDER BY -n"}
	for _, sql := range long {
		n.start(n.connect(0), sql, "")
	}
	n.awaitWaiting(len(long))
	exec(t, n.watcher, "SELECT n FROM s WHERE entry_id < 900 ORDER BY -n", "SELECT n FROM s WHERE n % 7 = 0", "SELECT sum(n) FROM s",
		"INSERT INTO s SELECT 0 WHERE NOT EXISTS (SELECT FROM s WHERE n = 1)", "WITH w AS MATERIALIZED (TABLE s) TABLE w LIMIT 1",
		"SELECT * FROM information_schema.columns ORDER BY 4", "SELECT FROM (TABLE s LIMIT 900) s ORDER BY -n")
	freeOne()
	n.awaitWaiting(0)
}

// A cursor that spills the rows behind it does not wait for long queries.
func TestWorkspaceOfScrollingCursor(t *testing.T) {
	n := serveFull(t)
	conn := n.connect(0, func(c *pgx.ConnConfig) { c.RuntimeParams["statement_timeout"] = "1min" })
	exec(t, conn, "BEGIN", "DECLARE c SCROLL CURSOR FOR SELECT repeat('x', 500) FROM s")
	n.holdWorkspaces()
	exec(t, conn, "MOVE ALL c", "FETCH FIRST c")
}

// A FETCH that begins a long query waits like any other, and can be cancelled.
func TestWorkspaceOfFetch(t *testing.T) {
	n := serveFull(t)
	conn := n.connect(0)
	exec(t, conn, "BEGIN", "DECLARE c CURSOR FOR SELECT 0 UNION ALL (SELECT n FROM s ORDER BY -n)")
	n.holdWorkspaces()
	exec(t, conn, "FETCH c")
	cancel := n.start(conn, "FETCH c", userCancelled)
	n.awaitWaiting(1)
	cancel()
	n.awaitWaiting(0)
}

// A cursor holds no workspace between two FETCHes.
func TestWorkspaceOfIdleCursor(t *testing.T) {
	n := serveFull(t)
	conn := n.connect(0)
	exec(t, conn, "BEGIN", "DECLARE c CURSOR FOR SELECT n % 2 FROM s GROUP BY 1", "FETCH c")
	eventually(t, n.watcher, "false", hasBorrowed)
	n.holdWorkspaces()
	exec(t, conn, "FETCH ALL c")
}

// An export gives up its workspace when its client stops reading, and can finish without it.
func TestWorkspaceOfSlowExport(t *testing.T) {
	s := serve(t, 1)
	conn := s.connect(0)
	exec(t, conn, "CREATE STREAM s (n int)", "CLAIM STREAM s", "INSERT INTO s SELECT generate_series(1, 2000)")
	export := conn.PgConn().ExecParams(t.Context(), "SELECT repeat(min(n)::text, 5000) FROM s GROUP BY n", nil, nil, nil, nil)
	export.NextRow()
	for began := time.Now(); s.servers[0].Workspaces() > 0; time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > 30*time.Second {
			t.Error("the export keeps its workspace")
			break
		}
	}
	if tag, err := export.Close(); err != nil || tag.RowsAffected() != 2000 {
		t.Errorf("got %v: %v", tag, err)
	}
}

// A summary is appended, and what it replaces is trimmed, while a query waits. The query must see neither.
func TestWorkspaceAndTrim(t *testing.T) {
	n := serveFull(t)
	exec(t, n.watcher, "CREATE STREAM sums (n int) WITH (writers = 'any')", "INSERT INTO sums SELECT n FROM s")
	connectStrict := func() *pgx.Conn { return n.connect(0, func(c *pgx.ConnConfig) { c.RuntimeParams["strict"] = "on" }) }
	appender := connectStrict()
	exec(t, appender, "BEGIN", "INSERT INTO sums VALUES (0)")
	freeOne := n.holdWorkspaces()
	n.start(connectStrict(), "SELECT 1 / (sum(n) = 2000 * 2001 / 2)::int FROM sums GROUP BY n > 0", "")
	n.start(connectStrict(), "SELECT count(*) FROM sums UNION ALL SELECT 1 / (count(n) = 2000)::int FROM sums GROUP BY n > 0", "")
	n.start(appender, "SELECT 1 / (count(n) = 2001)::int FROM sums GROUP BY n >= 0", "")
	n.awaitWaiting(3)
	exec(t, n.watcher, "INSERT INTO sums SELECT sum(n) FROM sums WHERE entry_id <= 500", "TRIM STREAM sums TO 501")
	freeOne()
}
