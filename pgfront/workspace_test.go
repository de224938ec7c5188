package pgfront_test

import (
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
	const waiting = "FROM walle.sessions WHERE state = 'waiting for memory'"
	var holders []*pgx.Conn
	for i := range 64 + 1 {
		holders = append(holders, start("SELECT sum(n) FROM s WHERE pg_sleep(n * 100) IS NULL", "57014 canceling statement due to user request"))
		defer cancel(holders[i])
	}
	eventually(t, watcher, "true", "SELECT pg_cancel_backend(pid)::text "+waiting)
	eventually(t, watcher, "0", "SELECT count(*)::text "+waiting)

	start("SELECT max(n % 7) FROM s", "")
	start("SELECT n FROM generate_series(1, 5000) n ORDER BY -n", "") // which spills
	eventually(t, watcher, "2", "SELECT count(*)::text "+waiting)
	exec(t, watcher, "SELECT n FROM s WHERE entry_id < 100 ORDER BY -n", "SELECT n FROM s WHERE n % 7 = 0")
	cancel(holders[0])
	cancel(holders[1]) // in case the first has been the one that waited
	eventually(t, watcher, "0", "SELECT count(*)::text "+waiting)
}
