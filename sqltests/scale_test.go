package sqltests_test

import (
	"fmt"
	"os"
	"regexp"
	"runtime"
	"strconv"
	"testing"

	"github.com/walle-log/walle/sqltests/installed"
)

// scaleCase is a job of size n. Time and memory of a job of ten times the size should grow by ten
// times at most, or by little more where it sorts.
type scaleCase struct {
	name string
	n    int
	// prepare makes what the job works on. It may be nil.
	prepare func(b *testing.B, s *benchServer, n int)
	run     func(b *testing.B, s *benchServer, n int)
}

// BenchmarkScale runs each job at n and at 10 n, on one node and on a PostgreSQL without parallel workers.
// It reports the processor time of the server and the peak of its memory (of PostgreSQL that of one session)
// beside the time that passed:
//
//	go test ./sqltests -run xxx -bench Scale/join -benchtime 1x
func BenchmarkScale(b *testing.B) {
	for _, group := range []struct {
		name  string
		cases []scaleCase
	}{
		{"query", queryScale},
		{"select", selectScale},
		{"copy", copyScale},
		{"lines", linesScale},
		{"join", joinScale},
		{"server", serverScale},
	} {
		b.Run(group.name, func(b *testing.B) {
			for _, c := range group.cases {
				b.Run(c.name, c.bench)
			}
		})
	}
}

func (c scaleCase) bench(b *testing.B) {
	for _, n := range []int{c.n, 10 * c.n} {
		b.Run(fmt.Sprintf("n=%d/walle", n), func(b *testing.B) { c.measure(b, walleServer(b), n) })
		b.Run(fmt.Sprintf("n=%d/postgresql", n), func(b *testing.B) { c.measure(b, postgresServer(b), n) })
	}
}

func (c scaleCase) measure(b *testing.B, s *benchServer, n int) {
	if c.prepare != nil {
		c.prepare(b, s, n)
	}
	s.resetPeak(b)
	spent := s.processor(b)
	for b.Loop() {
		c.run(b, s, n)
	}
	b.ReportMetric((s.processor(b)-spent).Seconds()/float64(b.N), "core-s/op")
	b.ReportMetric(s.peak(b), "peak-MB")
}

// walleServer is a new node with a stream s that is claimed.
func walleServer(b *testing.B) *benchServer {
	c := cluster(b, 1)
	s := &benchServer{name: "walle", conn: connect(b, c.DSN(1)), pid: c.PID(1), dsn: c.DSN(1)}
	mustExec(b, s.conn, "CREATE STREAM s", "CLAIM STREAM s")
	return s
}

// postgresServer is a session of PostgreSQL with an empty table s, which has the columns of a stream.
func postgresServer(b *testing.B) *benchServer {
	o := postgres(b, installed.Supported())
	s := &benchServer{name: "postgresql", conn: connect(b, o.DSN()), dsn: o.DSN()}
	mustExec(b, s.conn, "SET max_parallel_workers_per_gather = 0", "DROP TABLE IF EXISTS s",
		`CREATE TABLE s (entry_id bigserial PRIMARY KEY, term bigint NOT NULL DEFAULT 1,
		appended_at timestamptz NOT NULL DEFAULT clock_timestamp(), data bytea NOT NULL) WITH (autovacuum_enabled = off)`)
	if err := s.conn.QueryRow(b.Context(), "SELECT pg_backend_pid()").Scan(&s.pid); err != nil {
		b.Fatal(err)
	}
	return s
}

// resetPeak makes the peak of the server's memory begin at what it has now.
func (s *benchServer) resetPeak(b *testing.B) {
	if err := os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", s.pid), []byte("5"), 0); err != nil {
		b.Skip(err)
	}
}

var peakLine = regexp.MustCompile(`VmHWM:\s+(\d+) kB`)

// peak is the largest memory that the server has had since resetPeak, in MB.
func (s *benchServer) peak(b *testing.B) float64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.pid))
	if err != nil {
		b.Skip(err)
	}
	found := peakLine.FindSubmatch(status)
	if found == nil {
		b.Skipf("no peak of memory in /proc on %s", runtime.GOOS)
	}
	kB, err := strconv.Atoi(string(found[1]))
	if err != nil {
		b.Fatal(err)
	}
	return float64(kB) / 1000
}

// query reads all rows of a statement and does not decode them.
func (s *benchServer) query(b *testing.B, sql string) {
	if _, err := s.conn.PgConn().Exec(b.Context(), sql).ReadAll(); err != nil {
		b.Fatal(err)
	}
}

var selectScale = []scaleCase{
	{"rows", 100_000, loadRows, func(b *testing.B, s *benchServer, _ int) { s.query(b, "SELECT * FROM s") }},
	{"first time", 100_000, func(b *testing.B, s *benchServer, n int) { s.fill(b, n) }, rowsQuery("SELECT count(data) FROM s")},
}

// loadRows fills s with n rows of 100 bytes.
func loadRows(b *testing.B, s *benchServer, n int) { s.load(b, n) }
