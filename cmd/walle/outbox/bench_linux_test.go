package outbox

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/launch"
)

const (
	eventColumns = "n int, at timestamptz, body text"
	eventValues  = "clock_timestamp(), repeat(md5(random()::text), 3)"
)

// BenchmarkOutbox measures the program between a PostgreSQL and three nodes, all of which sync. Give it -benchtime 1x.
func BenchmarkOutbox(b *testing.B) {
	var s site
	defer s.close()
	must(b, s.open(3))
	run := func(name string, measure func(*testing.B, outbox)) {
		b.Run(name, func(b *testing.B) {
			o := s.newOutbox(b, identity+eventColumns)
			o.drain("--create")
			measure(b, o)
			b.ReportMetric(0, "ns/op")
		})
	}
	run("Delay", benchDelay)
	run("Pgbench", benchPgbench)
	run("Backlog", benchBacklog)
}

func (o outbox) launch() *launch.Process {
	p, err := launch.Start(exec.Command(o.cluster.Program, append([]string{"outbox"}, o.args()...)...), o.pg.Path(o.name+".log"))
	must(o, err)
	o.Cleanup(p.Kill)
	return p
}

func (o outbox) number(pattern, text string) float64 {
	n, err := strconv.ParseFloat(regexp.MustCompile(pattern).FindStringSubmatch(text)[1], 64)
	must(o, err)
	return n
}

// benchDelay measures from before a commit until a waiting worker has its row.
func benchDelay(b *testing.B, o outbox) {
	o.launch()
	o.walle.run("CREATE CONSUMER @worker ON @ WITH (readers = 'any')")
	var delays []float64
	for range 100 {
		backoff.Sleep(b.Context(), rand.N(100*time.Millisecond))
		began := time.Now()
		o.insert(1, 1)
		if o.walle.run("RECEIVE FROM @worker LIMIT 1 WAIT '10s'") == "" {
			b.Fatal("the row has not arrived")
		}
		delays = append(delays, time.Since(began).Seconds()*1000)
	}
	slices.Sort(delays)
	b.ReportMetric(delays[50], "p50-ms")
	b.ReportMetric(delays[98], "p99-ms")
}

// benchPgbench measures how far the relay is behind 16 clients that do nothing but commit events.
func benchPgbench(b *testing.B, o outbox) {
	o.launch()
	script := o.pg.Path("event.sql")
	must(b, o.pg.WriteFile(script, []byte("INSERT INTO "+o.name+".outbox (n, at, body) VALUES (:client_id, "+eventValues+")")))
	report, err := o.pg.Run(b.Context(), "pgbench", "--no-vacuum", "--client=16", "--time=10", "--protocol=prepared", "--file", script, o.server.DSN())
	must(b, err)
	o.walle.await("SELECT count(*) FROM @", o.database.run("SELECT last_value FROM outbox_id_seq"))
	b.ReportMetric(o.number(`tps = (\S+)`, report), "commits/s")
	for _, aggregate := range []string{"avg", "max"} {
		b.ReportMetric(1000*o.number("(.*)", o.walle.run("SELECT "+aggregate+"(extract(epoch FROM appended_at - at)) FROM @")), aggregate+"-lag-ms")
	}
}

// benchBacklog compares the relay with a COPY of the same rows from memory.
func benchBacklog(b *testing.B, o outbox) {
	const rows = 500_000
	o.database.run(fmt.Sprint("INSERT INTO outbox (n, at, body) SELECT generate_series(1, ", rows, "), ", eventValues))
	var text bytes.Buffer
	_, err := o.database.conn.CopyTo(b.Context(), &text, "COPY outbox (n, at, body) TO STDOUT")
	must(b, err)
	o.walle.run("CREATE STREAM @copy ("+eventColumns+")", "CLAIM STREAM @copy")
	began := time.Now()
	_, err = o.walle.conn.CopyFrom(b.Context(), &text, "COPY "+o.name+"copy FROM STDIN")
	must(b, err)
	copying := time.Since(began).Seconds()

	began = time.Now()
	p := o.launch()
	o.walle.run(fmt.Sprint("SELECT n FROM tail('@', 1) OFFSET ", rows-1, " LIMIT 1"))
	relaying := time.Since(began).Seconds()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.PID()))
	must(b, err)
	b.ReportMetric(rows/relaying, "rows/s")
	b.ReportMetric(copying/relaying, "of-COPY")
	b.ReportMetric(o.number(`VmHWM:\s*(\d+)`, string(status))/1024, "peak-MiB")
}
