package main

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/walle-log/walle/tools/rig/network"
)

// BenchmarkLossyLink appends with 1,000 entries in flight, which is at most 5,000 a second with round trips of 200 ms,
// while packets between the nodes are lost.
func BenchmarkLossyLink(b *testing.B) {
	c := namespaces(b, 3, func(int, int) time.Duration { return 100 * time.Millisecond })
	c.meet(b)
	for _, loss := range []float64{0, 0.001, 0.01} {
		b.Run(fmt.Sprintf("loss=%v", loss), func(b *testing.B) {
			defer c.network.Impose(&network.Rule{Link: func(from, to int) bool { return from != 0 && to != 0 }, Loss: loss})()
			b.ReportMetric(c.bench(b, "--warm-up", "5s", "window").rate(), "appends/s")
		})
	}
}

// BenchmarkRegions appends to a stream with two replicas in each of two regions, and one in a region far away. Only the
// nearest majority counts: that is one round trip of 40 ms between the first two.
func BenchmarkRegions(b *testing.B) {
	region := []int{1: 1, 2: 1, 3: 2, 4: 2, 5: 3}
	c := namespaces(b, 5, func(from, to int) time.Duration {
		switch near, far := min(region[from], region[to]), max(region[from], region[to]); {
		case near == far:
			return 0
		case far == 3:
			return 100 * time.Millisecond
		default:
			return 20 * time.Millisecond
		}
	})
	c.meet(b)
	if err := c.within(b.Context(), 1, "CREATE STREAM wide WITH (replicas = 5)"); err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(c.bench(b, "--stream", "wide", "one").Latency.P50, "ms/append")
}

// meet returns once the first node knows all others.
func (c *cluster) meet(b *testing.B) {
	query := fmt.Sprintf("SELECT 1 / (count(*) / %d) FROM walle.nodes WHERE alive AND sql_addr <> ''", len(c.nodes))
	if err := c.await(b.Context(), c.nodes[0], query); err != nil {
		b.Fatal(err)
	}
}

// result is what walle bench --json writes of a load.
type result struct {
	Seconds float64
	Entries int64
	Latency struct{ P50 float64 } `json:"latency_ms"`
}

func (r result) rate() float64 { return float64(r.Entries) / r.Seconds }

// bench runs a load of walle bench on the first node.
func (c *cluster) bench(b *testing.B, args ...string) result {
	file := filepath.Join(b.TempDir(), "run.json")
	bench := exec.Command(c.cfg.walle, append([]string{"bench", "--dsn", "postgres://bench@" + c.nodes[0].sql + "/walle?sslmode=disable",
		"--duration", "10s", "--json", file}, args...)...)
	if err := c.network.Within(0, bench.Start); err != nil {
		b.Fatal(err)
	}
	if err := bench.Wait(); err != nil {
		b.Fatal(err)
	}
	text, err := os.ReadFile(file)
	if err != nil {
		b.Fatal(err)
	}
	var run struct{ Results []result }
	if err := json.Unmarshal(text, &run); err != nil {
		b.Fatal(err)
	}
	return run.Results[0]
}
