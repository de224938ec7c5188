package pgfront_test

import (
	"fmt"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/pgfront"
	"github.com/walle-log/walle/pgfront/query/tempfile"
)

// TestWorkspaces fails if a full node lets any number of long queries run, refuses one that could wait, or makes a short
// or a plain read wait.
func TestWorkspaces(t *testing.T) {
	s := serve(t, 1, func(c *pgfront.Config) {
		c.MaxConnections, c.QueryMemory = 100, 2<<20 // the heap has more
		c.Temp = tempfile.NewSpace(t.TempDir(), func() (int64, error) { return 1 << 30, nil })
	})
	watcher := s.connect(0)
	exec(t, watcher, "CREATE STREAM s (n int)", "CLAIM STREAM s", "INSERT INTO s SELECT generate_series(1, 2000)")
	cancel := func(conn *pgx.Conn) {
		if err := conn.PgConn().CancelRequest(t.Context()); err != nil {
			t.Error(err)
		}
	}
	var running sync.WaitGroup
	defer running.Wait()
	start := func(sql, want string) *pgx.Conn {
		conn := s.connect(0)
		running.Go(func() {
			if got := run(conn, sql); got != want {
				t.Errorf("%s: got %q, want %q", sql, got, want)
			}
		})
		return conn
	}
	const (
		cancelled = "57014 canceling statement due to user request"
		borrowed  = "SELECT (sum(memory_bytes) >= 512 * 1024)::text FROM walle.roles"
		waiting   = "FROM walle.sessions WHERE state = 'waiting for memory'"
	)
	exec(t, s.connect(0), "BEGIN", "DECLARE finished NO SCROLL CURSOR FOR SELECT n % 2 FROM s GROUP BY 1", "FETCH ALL finished")
	eventually(t, watcher, "false", borrowed)
	defer cancel(start("SELECT pg_sleep(100) FROM (SELECT FROM generate_series(1, 5000) n ORDER BY -n OFFSET 1) spilled", cancelled))
	eventually(t, watcher, "true", borrowed)

	var holders []*pgx.Conn
	for i := range 64 + 1 {
		holders = append(holders, start("SELECT n FROM s ORDER BY pg_sleep(n * 100)::text", cancelled))
		defer cancel(holders[i])
	}
	eventually(t, watcher, "true", "SELECT pg_cancel_backend(pid)::text "+waiting+" LIMIT 1")
	eventually(t, watcher, "0", "SELECT count(*)::text "+waiting)

	long := []string{"SELECT n FROM s ORDER BY -n", "SELECT FROM s a JOIN s b USING (n)", "SELECT FROM s GROUP BY n % 7",
		"SELECT DISTINCT n % 7 FROM s", "TABLE s EXCEPT TABLE s", "SELECT rank() OVER (ORDER BY -n) FROM s"}
	for _, sql := range long {
		start(sql, "")
	}
	eventually(t, watcher, fmt.Sprint(len(long)), "SELECT count(*)::text "+waiting)
	exec(t, watcher, "SELECT n FROM s WHERE entry_id < 900 ORDER BY -n", "SELECT n FROM s WHERE n % 7 = 0", "SELECT sum(n) FROM s",
		"INSERT INTO s SELECT 0 WHERE NOT EXISTS (SELECT FROM s WHERE n = 1)", "WITH w AS MATERIALIZED (TABLE s) TABLE w LIMIT 1",
		"SELECT * FROM information_schema.columns ORDER BY 4")
	cancel(holders[0])
	cancel(holders[1]) // in case the first has been the one that waited
	eventually(t, watcher, "0", "SELECT count(*)::text "+waiting)
}
