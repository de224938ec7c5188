package sqltests_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/sqltests"
	"github.com/walle-log/walle/tools/longtest"
)

// A chore is a fixed amount of ordinary work, which several sessions of a role do at the same time.
type chore struct {
	name     string
	sessions int
	habit    habit
}

var chores = []chore{
	{"slow followers", 16, readsSlowly("SELECT * FROM tail('files', 1) LIMIT 8")},
	{"reports", 3, runs("SELECT sum(r) FROM (SELECT rank() OVER (ORDER BY note, n) AS r FROM sales) AS x")},
	{"idle cursors", 200, runs("BEGIN; DECLARE c NO SCROLL CURSOR FOR SELECT n, left(note, 100) FROM sales WHERE entry_id <= 2000 ORDER BY n DESC; FETCH 20 c")},
	{"dashboards", 4, repeats(5, "SELECT shop, sum(n) FROM sales GROUP BY 1")},
	{"documents", 1, runs("SELECT sum(jsonb_array_length(body::jsonb)) FROM documents")},
	{"slow exports", 8, readsSlowly("SELECT * FROM sales WHERE entry_id <= 20000 ORDER BY note")},
	{"joins", 4, runs("SELECT count(*) FROM sales a JOIN sales b USING (note) WHERE a.shop < 50")},
	{"followers", 100, runs("SELECT * FROM tail('sales', 1) LIMIT 5000")},
	{"open transactions", 40, runs("BEGIN; INSERT INTO sink SELECT repeat(n::text, 300)::bytea FROM generate_series(1, 800) n")},
	{"loads", 24, copies("COPY sink (data) FROM STDIN", strings.Repeat(strings.Repeat("x", 199)+"\n", 10_000))},
	{"uploads", 8, repeats(5, "INSERT INTO sink VALUES ('"+strings.Repeat("x", 300_000)+"')")},
}

func repeats(times int, sql string) habit {
	return func(ctx context.Context, c *pgconn.PgConn) (err error) {
		for i := 0; i < times && err == nil; i++ {
			err = runs(sql)(ctx, c)
		}
		return err
	}
}

func copies(sql, data string) habit {
	return func(ctx context.Context, c *pgconn.PgConn) error {
		_, err := c.CopyFrom(ctx, strings.NewReader(data), sql)
		return err
	}
}

// readsSlowly pauses after the first row, for long enough to look stuck.
func readsSlowly(sql string) habit {
	return func(ctx context.Context, c *pgconn.PgConn) error {
		rows := c.ExecParams(ctx, sql, nil, nil, nil, nil)
		if rows.NextRow() {
			time.Sleep(4 * time.Second)
		}
		_, err := rows.Close()
		return err
	}
}

// mix has the chores of two roles, in turn.
type mix []chore

// mixOf draws some chores. The first seeds have the loads that release 0.7 did not serve.
func mixOf(seed uint64) (m mix) {
	if fixed := []mix{chores[:2], chores[2:5]}; seed < uint64(len(fixed)) {
		return fixed[seed]
	}
	chance := rand.New(rand.NewPCG(seed, 0))
	for _, i := range chance.Perm(len(chores))[:3+chance.IntN(3)] {
		c := chores[i]
		c.sessions -= chance.IntN(c.sessions/2 + 1)
		m = append(m, c)
	}
	return m
}

// TestOrdinaryCrowds_Slow fails if the protections of a node with 512 MiB give an ordinary load any error.
func TestOrdinaryCrowds_Slow(t *testing.T) {
	longtest.Slow(t)
	seeds := uint64(4)
	if longtest.Wanted() {
		seeds = 10
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			if got := mixOf(seed).serve(t); got.err != nil || got.mib > crowdedMiB {
				t.Fatalf("the node takes %d MiB, and the errors are: %v", got.mib, got.err)
			}
		})
	}
}

// TestLargeIdleCursors_Slow fails if cursors whose rows take several times the node's memory are refused, or leave no room
// for an aggregate that cannot spill.
func TestLargeIdleCursors_Slow(t *testing.T) {
	longtest.Slow(t)
	const opens = "BEGIN; DECLARE c CURSOR FOR %s; FETCH 20 c"
	c, err := sqltests.StartSecureCluster(t.Context(), walleBinary(t), t.TempDir(), t.TempDir(), 1)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	prepareChores(t, c)
	queries := []string{"SELECT * FROM sales WHERE entry_id <= 15000 ORDER BY n DESC",
		"SELECT a.note, b.note FROM sales a JOIN sales b USING (n) WHERE a.entry_id <= 15000 AND b.entry_id <= 15000"}
	pool := mix{{sessions: 200}}.connect(t, c)[0]
	for i, conn := range pool {
		if err := runs(fmt.Sprintf(opens, queries[i%len(queries)]))(t.Context(), conn); err != nil {
			t.Fatalf("cursor %d: %v", i, err)
		}
	}
	if err := runs("SELECT cardinality(array_agg(note)) FROM sales WHERE entry_id <= 20000")(t.Context(), pool[0]); err != nil {
		t.Error(err)
	}
}

// service is how a program has served a mix.
type service struct {
	mib int
	err error
}

func (m mix) serve(t *testing.T) (s service) {
	c, err := sqltests.StartSecureCluster(t.Context(), walleBinary(t), t.TempDir(), t.TempDir(), 1)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	prepareChores(t, c)
	writer, conns := connect(t, c.DSN(1)), m.connect(t, c)

	var working, beside sync.WaitGroup
	over, times, errs := make(chan struct{}), make([]time.Duration, len(m)), make([]error, len(m))
	for i, ch := range m {
		working.Go(func() { times[i], errs[i] = ch.do(t.Context(), conns[i]) })
	}
	beside.Go(func() { s.mib = peakMiB(t, c, 1, over) })
	beside.Go(func() { // only beside appends do statements leave a processor free
		repeatUntil(over, func() {
			s.err = errors.Join(s.err, runs("INSERT INTO sink VALUES ('x')")(t.Context(), writer.PgConn()))
		})
	})
	working.Wait()
	close(over)
	beside.Wait()
	for i, ch := range m {
		t.Logf("%d %s: %v", ch.sessions, ch.name, times[i].Round(time.Millisecond))
		s.err = errors.Join(s.err, errs[i])
	}
	return s
}

func prepareChores(t *testing.T, c *sqltests.Cluster) {
	restartWith(t, c, "--memory", fmt.Sprint(crowdedMiB, "MiB"))
	const shared = " WITH (writers = 'any')"
	const sales = "INSERT INTO sales SELECT n %% 200, n, repeat(md5(n::text), 8) FROM generate_series(%[1]d, %[1]d + 39999) n"
	mustExec(t, connect(t, c.DSN(1)), "SET append_timeout = '1min'",
		"CREATE STREAM sales (shop int, n int, note text)"+shared, "CREATE STREAM documents (body text)"+shared,
		"CREATE STREAM files"+shared, "CREATE STREAM sink"+shared,
		fmt.Sprintf(sales, 0), fmt.Sprintf(sales, 40000), fmt.Sprintf(sales, 80000),
		"INSERT INTO files SELECT repeat('x', 1000000)::bytea FROM generate_series(1, 8)",
		`INSERT INTO documents SELECT '[' || repeat('{"id": 12345, "name": "an item", "tags": ["a", "b"]}, ', 8000) || '0]'
		 FROM generate_series(1, 8)`,
		"CREATE USER team0 PASSWORD 'secret'", "CREATE USER team1 PASSWORD 'secret'",
		"GRANT SELECT, INSERT ON sales, documents, files, sink TO team0, team1")
}

// connect returns the sessions of each chore. They stay open until the test ends.
func (m mix) connect(t *testing.T, c *sqltests.Cluster) [][]*pgconn.PgConn {
	conns := make([][]*pgconn.PgConn, len(m))
	for i, ch := range m {
		for range ch.sessions {
			dsn := fmt.Sprintf("postgres://team%d:secret@%s/walle?sslmode=require&append_timeout=1min&statement_timeout=2min", i%2, c.Addr(1))
			conn, err := pgconn.Connect(t.Context(), dsn)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { conn.Conn().Close() })
			conns[i] = append(conns[i], conn)
		}
	}
	return conns
}

// do returns when all sessions are done, with the error of one that has failed.
func (ch chore) do(ctx context.Context, conns []*pgconn.PgConn) (took time.Duration, err error) {
	began, done := time.Now(), make(chan error)
	for _, conn := range conns {
		go func() { done <- ch.habit(ctx, conn) }()
	}
	for range conns {
		if failed := <-done; failed != nil {
			err = fmt.Errorf("%s: %w", ch.name, failed)
		}
	}
	return time.Since(began), err
}
