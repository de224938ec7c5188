package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
	"github.com/walle-log/walle/tools/rig"
	"github.com/walle-log/walle/tools/rig/network"
)

// TestOneLink_Slow fails if a node can't change names, or does not know them, while the link between
// two nodes is down and both reach the third.
func TestOneLink_Slow(t *testing.T) {
	longtest.Slow(t)
	c := namespaces(t, 3, nil)
	for _, pair := range [][2]int{{1, 2}, {1, 3}, {2, 3}} {
		name := fmt.Sprintf("cut_%d_%d", pair[0], pair[1])
		lift := c.Network.Impose(&network.Rule{Loss: 1, Link: network.Between(pair[:1], pair[1:])})
		for _, node := range pair {
			mine := fmt.Sprintf("%s_by_%d", name, node)
			for _, query := range []string{
				"CREATE STREAM " + mine, "ALTER STREAM " + mine + " RENAME TO " + mine + "_old",
				"SELECT count(*) FROM " + mine + "_old", "DROP STREAM " + mine + "_old",
			} {
				if err := c.within(t.Context(), node, query); err != nil {
					t.Errorf("n%d and n%d cannot reach each other: on n%d, %s: %v", pair[0], pair[1], node, query, err)
				}
			}
		}
		lift()
	}
}

// A switched cluster has a network of its own.
type switched struct {
	*rig.Site
	*rig.Cluster
}

func namespaces(t testing.TB, nodes int, d network.Distance) switched {
	if testing.Short() {
		t.Skip("starts processes")
	}
	w, err := network.Open(nodes, d)
	if err != nil {
		installed.Need(t, fmt.Errorf("no network namespaces: %w", err))
	}
	site, err := rig.Open(t.TempDir(), w)
	must(t, err)
	t.Cleanup(func() { must(t, site.Close(nil)) })
	walle, err := program()
	must(t, err)
	c, err := site.StartCluster(t.Context(), rig.Config{Program: walle, Nodes: nodes})
	must(t, err)
	return switched{site, c}
}

// within runs one statement on a node, in more time than a change of names may take.
func (c switched) within(ctx context.Context, node int, query string) error {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	return c.Nodes[node-1].Do(ctx, rig.Exec(query))
}

// BenchmarkLossyLink appends with 1,000 entries in flight, which is at most 5,000 a second with round trips of 200 ms,
// while packets between the nodes are lost.
func BenchmarkLossyLink(b *testing.B) {
	c := namespaces(b, 3, func(int, int) time.Duration { return 100 * time.Millisecond })
	for _, loss := range []float64{0, 0.001, 0.01} {
		b.Run(fmt.Sprintf("loss=%v", loss), func(b *testing.B) {
			defer c.Network.Impose(&network.Rule{Link: func(from, to int) bool { return from != 0 && to != 0 }, Loss: loss})()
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
	if err := c.within(b.Context(), 1, "CREATE STREAM wide WITH (replicas = 5)"); err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(c.bench(b, "--stream", "wide", "one").Latency.P50, "ms/append")
}

// result is what walle bench --json writes of a load.
type result struct {
	Seconds float64
	Entries int64
	Latency struct{ P50 float64 } `json:"latency_ms"`
}

func (r result) rate() float64 { return float64(r.Entries) / r.Seconds }

// bench runs a load of walle bench on the first node.
func (c switched) bench(b *testing.B, args ...string) result {
	file := c.Path("run.json")
	args = append([]string{"bench", "--dsn", c.Nodes[0].URL(), "--duration", "10s", "--json", file}, args...)
	_, err := c.Clients.Run(exec.Command(c.Config.Program, args...))
	must(b, err)
	text, err := os.ReadFile(file)
	must(b, err)
	var run struct{ Results []result }
	must(b, json.Unmarshal(text, &run))
	return run.Results[0]
}
