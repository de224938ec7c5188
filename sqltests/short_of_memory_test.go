package sqltests_test

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/walle-log/walle/sqltests"
	"github.com/walle-log/walle/tools/longtest"
)

// restartWith restarts all nodes with further flags.
func restartWith(t testing.TB, c *sqltests.Cluster, flags ...string) {
	for n := 1; n <= c.Nodes(); n++ {
		if err := errors.Join(c.Act(t.Context(), n, "kill"), c.Act(t.Context(), n, "start", flags...)); err != nil {
			t.Fatal(err)
		}
	}
}

// TestShortOfMemory_Slow runs nodes that have room for only one large entry at a time. It fails if a reader that has to
// wait loses, repeats or changes an entry, or if a client that does not read keeps the memory from others.
func TestShortOfMemory_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := cluster(t, 2)
	conn := connect(t, c.DSN(1))
	mustExec(t, conn, "SET append_timeout = '1min'", "CREATE STREAM s (k int, v text, n int) WITH (key = 'k', members = '{n1}')", "CLAIM STREAM s")
	sizes := []int{10, 2_000_000, 70_000, 20_000, 20_000, 300_000, 1_000_000, 10, 10, 150_000}
	for i, size := range sizes {
		if _, err := conn.Exec(t.Context(), "INSERT INTO s VALUES (1, $1, $2)", strings.Repeat("x", size), size+i); err != nil {
			t.Fatal(err)
		}
	}
	mustExec(t, conn, "RELEASE STREAM s")
	restartWith(t, c, "--query-memory", "4MiB")
	conn = connect(t, c.DSN(1))
	var readers sync.WaitGroup
	for _, from := range []string{"s", "s ORDER BY entry_id DESC", "s WHERE k = 1", "tail('s', 1) LIMIT 10", "tail('s', 1) WHERE k = 1 LIMIT 10"} {
		for i := range 6 {
			reader := connect(t, c.DSN(1+i%2))
			mustExec(t, reader, "SET heartbeat_interval = '50ms'") // which interrupts its waits
			readers.Go(func() {
				results, err := reader.PgConn().Exec(t.Context(), "SELECT entry_id, n FROM "+from).ReadAll()
				if err != nil || len(results[0].Rows) != len(sizes) {
					t.Errorf("%s does not return all entries: %v", from, err)
					return
				}
				for n, row := range results[0].Rows {
					if strings.HasSuffix(from, "DESC") {
						n = len(sizes) - 1 - n
					}
					if got := fmt.Sprintf("%s", row); got != fmt.Sprint([]int{n + 1, sizes[n] + n}) {
						t.Errorf("%s returns %s for entry %d", from, got, n+1)
					}
				}
			})
		}
	}
	readers.Wait()

	connect(t, c.DSN(1)+"&application_name=stuck&follower_timeout=1h").PgConn().Exec(t.Context(), "TAIL STREAM s FROM 1")
	for began := time.Now(); one(t, conn, "SELECT count(*)::text FROM walle.sessions WHERE application_name = 'stuck'") != "0"; {
		mustExec(t, conn, "SELECT sum(n) FROM s")
		if time.Since(began) > time.Minute {
			t.Fatal("the stuck reader is still there")
		}
	}
}

// TestCopiesShortOfMemory_Slow runs COPYs on a node that has them write their rows early, and drop their buffers. It fails if
// one of them is refused, or loses, reorders or changes a row.
func TestCopiesShortOfMemory_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	c := cluster(t, 1)
	restartWith(t, c, "--query-memory", "4MiB")
	var loaders sync.WaitGroup
	var wanted []string
	for i, rows := range []int{300, 300, 5000, 5000, 5000, 70_000} { // the last has too many for one group
		conn, format := connect(t, c.DSN(1)), []string{"text", "csv"}[i%2]
		mustExec(t, conn, "SET append_timeout = '1min'", fmt.Sprintf("CREATE TABLE t%d (id serial PRIMARY KEY, body text)", i))
		var input, want strings.Builder
		for n := 1; n <= rows; n++ {
			body := fmt.Sprint(n, strings.Repeat("é", n%40))
			if n%(rows/5) == 7 {
				body += strings.Repeat("x", 60_000)
			}
			fmt.Fprintln(&input, body)
			fmt.Fprintf(&want, "%d\t%s\n", n, body)
		}
		loaders.Go(func() {
			_, err := conn.PgConn().CopyFrom(t.Context(), strings.NewReader(input.String()),
				fmt.Sprintf("COPY t%d (body) FROM STDIN (FORMAT %s)", i, format))
			if err != nil {
				t.Errorf("table %d: %#v", i, err)
			}
		})
		wanted = append(wanted, want.String())
	}
	loaders.Wait()
	restartWith(t, c, "--query-memory", "256MiB")
	conn := connect(t, c.DSN(1))
	for i, want := range wanted {
		var got strings.Builder
		if _, err := conn.PgConn().CopyTo(t.Context(), &got, fmt.Sprintf("COPY t%d TO STDOUT", i)); err != nil || got.String() != want {
			t.Errorf("table %d differs from its input: %v", i, err)
		}
	}
}
