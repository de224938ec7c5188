package sqltests_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/walle-log/walle/sqltests"
	"github.com/walle-log/walle/tools/longtest"
)

// A habit is what one session of a crowd does. The session stays open afterwards.
type habit func(context.Context, *pgconn.PgConn) error

// runs reads all the results of a query, and keeps none.
func runs(sql string) habit {
	return func(ctx context.Context, c *pgconn.PgConn) error { return c.Exec(ctx, sql).Close() }
}

// ignores sends a query, and reads nothing.
func ignores(sql string) habit {
	return func(ctx context.Context, c *pgconn.PgConn) error {
		c.Exec(ctx, sql)
		return nil
	}
}

// pausesCopy sends a query that ends with a COPY, and some messages of data, but not the end of the data.
func pausesCopy(sql string, messages ...string) habit {
	return func(_ context.Context, c *pgconn.PgConn) error {
		c.Frontend().Send(&pgproto3.Query{String: sql})
		for _, data := range messages {
			c.Frontend().Send(&pgproto3.CopyData{Data: []byte(data)})
			if err := c.Frontend().Flush(); err != nil {
				return err
			}
		}
		return nil
	}
}

// withholdsSync executes a statement, and does not end its implicit transaction.
func withholdsSync(sql string) habit {
	return func(_ context.Context, c *pgconn.PgConn) error {
		for _, m := range []pgproto3.FrontendMessage{&pgproto3.Parse{Query: sql}, &pgproto3.Bind{}, &pgproto3.Execute{}} {
			c.Frontend().Send(m)
		}
		return c.Frontend().Flush()
	}
}

// tenMessages has 600 kB of rows for a COPY.
var tenMessages = slices.Repeat([]string{strings.Repeat(strings.Repeat("x", 999)+"\n", 60)}, 10)

func repeatNumbered(format string, n int) (sql string) {
	for i := range n {
		sql += fmt.Sprintf(format, i)
	}
	return sql
}

var habits = map[string]habit{
	"followers":                runs("SELECT * FROM tail('small', 19000)"),
	"followers of large":       runs("SELECT length(data) FROM tail('large', 8)"),
	"stuck followers":          ignores("TAIL STREAM small FROM 1"),
	"stuck on large":           ignores("TAIL STREAM large FROM 1"),
	"stuck on a series":        ignores("SELECT repeat('x', 1000) FROM generate_series(1, 100000)"),
	"stuck on built values":    ignores("SELECT repeat(n::text, 1000000) FROM generate_series(1, 9) n"),
	"cursors":                  runs("BEGIN;" + repeatNumbered("DECLARE c%[1]d NO SCROLL CURSOR FOR TABLE small; MOVE 500 c%[1]d;", 3)),
	"cursors on large":         runs("BEGIN; DECLARE c NO SCROLL CURSOR FOR TABLE large; MOVE c"),
	"sorted cursors":           runs("BEGIN; DECLARE c NO SCROLL CURSOR FOR SELECT * FROM small WHERE entry_id < 1500 ORDER BY data; MOVE c"),
	"stuck on a sort":          ignores("SELECT * FROM small WHERE entry_id < 3000 ORDER BY data"),
	"transactions":             runs("BEGIN; INSERT INTO sink SELECT repeat(n::text, 300)::bytea FROM generate_series(1, 500) n"),
	"open copies":              pausesCopy("COPY sink (data) FROM STDIN", tenMessages...),
	"open copies of serials":   pausesCopy("COPY notes (body) FROM STDIN", tenMessages[:8]...),
	"open copies of long rows": pausesCopy("COPY notes (body) FROM STDIN", strings.Repeat("x", 400_000)+"\n"),
	"open copies behind rows":  pausesCopy("INSERT INTO sink VALUES ('x'); COPY sink (data) FROM STDIN", tenMessages...),
	"batches without an end":   withholdsSync("INSERT INTO sink SELECT repeat(n::text, 300)::bytea FROM generate_series(1, 800) n"),
	"plans":                    runs(repeatNumbered("PREPARE p%d AS TABLE wide;", 10)),
	"sorts":                    runs("SELECT data FROM small WHERE entry_id < 3000 ORDER BY data OFFSET 2990"),
	"groups":                   runs("SELECT count(*) FROM small WHERE entry_id < 3000 GROUP BY data, entry_id OFFSET 2990"),
	"joins":                    runs("SELECT count(*) FROM small a JOIN small b USING (data) WHERE a.entry_id < 3000 AND b.entry_id < 3000"),
	"large rows":               runs("SELECT data FROM large WHERE entry_id = 1"),
	"large appends":            runs("INSERT INTO sink VALUES ('" + strings.Repeat("x", 300_000) + "')"),
}

// TestCrowds_Slow fails if sessions take a node beyond 512 MiB, sockets included, or make a small append fail.
// They may be refused or disconnected. TestOrdinaryCrowds_Slow has those that must not.
func TestCrowds_Slow(t *testing.T) {
	longtest.Slow(t)
	names := slices.Sorted(maps.Keys(habits))
	if !longtest.Wanted() {
		crowd{sessions: 600, habits: names, stay: 3 * time.Second}.visit(t)
		return
	}
	const sessions, stay = 1990, 10 * time.Second
	for _, name := range names {
		t.Run(name, crowd{sessions: sessions, habits: []string{name}, stay: stay}.visit)
	}
	for seed := range uint64(8) {
		c, chance := crowd{sessions: sessions, stay: stay, remote: seed%4 == 3}, rand.New(rand.NewPCG(seed, 0))
		for range 3 + chance.IntN(10) {
			c.habits = append(c.habits, names[chance.IntN(len(names))])
		}
		t.Run(fmt.Sprint("seed ", seed), c.visit)
	}
}

// crowd is sessions that begin all at once.
type crowd struct {
	sessions int
	habits   []string // which they have in turn
	stay     time.Duration
	remote   bool // their node has no replicas
}

const crowdedMiB = 512

func (cr crowd) prepare(t *testing.T) *sqltests.Cluster {
	nodes := 1
	if cr.remote {
		nodes = 2
	}
	c := cluster(t, nodes)
	restartWith(t, c, "--memory", fmt.Sprint(crowdedMiB, "MiB"))
	const options = " WITH (writers = 'any', members = '{n1}')"
	mustExec(t, connect(t, c.DSN(1)), "SET append_timeout = '1min'",
		"CREATE STREAM small"+options, "CREATE STREAM large"+options, "CREATE STREAM sink"+options,
		"CREATE TABLE notes (id bigserial, body text) WITH (members = '{n1}')",
		"CREATE STREAM wide ("+repeatNumbered("c%d int, ", 200)+"last int)"+options,
		"INSERT INTO small SELECT repeat(md5(n::text), 16)::bytea FROM generate_series(1, 20000) n",
		"INSERT INTO large SELECT repeat('x', 1000000)::bytea FROM generate_series(1, 7)",
		"INSERT INTO large SELECT repeat('x', 8000000)::bytea")
	return c
}

func (cr crowd) visit(t *testing.T) {
	c := cr.prepare(t)
	leader := connect(t, c.DSN(c.Nodes()))
	mustExec(t, leader, "SET append_timeout = '1min'", "CREATE STREAM log WITH (lease = '1min', members = '{n1}')", "CLAIM STREAM log")
	defer cr.start(t, c.DSN(c.Nodes()))()

	over := make(chan struct{})
	time.AfterFunc(cr.stay, func() { close(over) })
	var watching sync.WaitGroup
	defer watching.Wait()
	for n := 1; n <= c.Nodes(); n++ {
		watching.Go(func() {
			if peakMiB(t, c, n, over) > crowdedMiB {
				t.Fail()
			}
		})
	}
	var longest time.Duration
	repeatUntil(over, func() {
		began := time.Now()
		mustExec(t, leader, "INSERT INTO log VALUES ('x')")
		longest = max(longest, time.Since(began))
	})
	t.Logf("beside %q, the longest append takes %v", cr.habits, longest)
}

func (cr crowd) start(t *testing.T, dsn string) (leave func()) {
	var conns []*pgconn.PgConn
	for range cr.sessions {
		conn, err := pgconn.Connect(t.Context(), dsn+"&append_timeout=1min")
		if err != nil {
			t.Fatal(err)
		}
		conns = append(conns, conn)
	}
	var running sync.WaitGroup
	for i, conn := range conns {
		running.Go(func() {
			name := cr.habits[i%len(cr.habits)]
			told, ok := errors.AsType[*pgconn.PgError](habits[name](context.Background(), conn))
			if ok && !slices.Contains([]string{"53200", "53400", "57P03"}, told.Code) { // on a loaded machine, anyone may look stuck
				t.Errorf("%s: %v", name, told)
			}
		})
	}
	return func() {
		for _, conn := range conns {
			conn.Conn().Close()
		}
		running.Wait()
	}
}

func repeatUntil(over <-chan struct{}, f func()) {
	for {
		f()
		select {
		case <-over:
			return
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// peakMiB watches the memory of a node and its sockets until over is closed.
func peakMiB(t *testing.T, c *sqltests.Cluster, node int, over <-chan struct{}) int {
	var most, inSockets int
	_, port := c.HostPort(node)
	repeatUntil(over, func() {
		sockets := queuedBytes(t, port)
		if total := sockets + int(resident(t, c.PID(node))); total > most {
			most, inSockets = total, sockets
		}
	})
	t.Logf("node %d takes %d MiB, %d of them in sockets", node, most>>20, inSockets>>20)
	return most >> 20
}

// queuedBytes adds up the sockets with a local port, also those that their process has closed.
func queuedBytes(t *testing.T, port string) (bytes int) {
	text, err := os.ReadFile("/proc/net/tcp")
	if err != nil {
		t.Error(err)
	}
	for line := range strings.Lines(string(text)) {
		var host, local, unsent, unread int
		fields := strings.Fields(line)
		_, err := fmt.Sscanf(fields[1]+" "+fields[4], "%x:%x %x:%x", &host, &local, &unsent, &unread)
		if err == nil && fmt.Sprint(local) == port {
			bytes += unsent + unread
		}
	}
	return bytes
}
