package pgfront_test

import (
	"testing"
	"time"

	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
)

// A node has a payment, but has missed its order. A statement must find the order or fail, unless it accepts the skew.
func TestLaggingNodeCutsStreams(t *testing.T) {
	for name, c := range map[string]struct {
		level, region string
		alone, quiet  bool
		skewed, fails bool
	}{
		"recent":           {level: "recent", region: "home"},
		"far":              {level: "default", region: "far"},
		"recent and far":   {level: "recent", region: "far", skewed: true},
		"recent and alone": {level: "recent", region: "home", alone: true, skewed: true},
		"no majority":      {level: "default", region: "home", alone: true, fails: true},
		"quiet and far":    {level: "recent", region: "far", quiet: true},
		"quiet and alone":  {level: "default", region: "home", alone: true, quiet: true, fails: true},
	} {
		t.Run(name, func(t *testing.T) {
			enginetest.Run(t, func(t *testing.T) {
				s := &served{t: t, nodes: enginetest.New(t, 3), regions: map[string]string{"n1": "home", "n2": "home", "n3": c.region}}
				for _, node := range s.nodes.Nodes {
					s.open(node, foundersOf(s.nodes))
				}
				writer, reader := s.connect(0), s.connect(2)
				sell := func() {
					exec(t, writer, "INSERT INTO orders VALUES (1)", "INSERT INTO payments VALUES (1)")
					time.Sleep(200 * time.Millisecond)
				}
				exec(t, writer, "CREATE STREAM orders (n int)", "CREATE STREAM payments (n int)", "CLAIM STREAM orders", "CLAIM STREAM payments")
				sell()
				time.Sleep(5 * time.Second) // until the regions are known
				exec(t, reader, "SET read_consistency = '"+c.level+"'", "TABLE orders", "TABLE payments")
				orders, _ := s.catalogs[0].Snapshot().Stream("orders")
				s.nodes.Lose(func(e replication.Envelope) bool {
					_, appends := e.Msg.(replication.Append)
					return appends && e.Stream == orders.ID && e.To == s.nodes.Nodes[2].Peer.ID
				})
				if !c.quiet {
					sell()
				}
				if c.alone {
					s.nodes.Lose(func(e replication.Envelope) bool { return e.To == s.nodes.Nodes[2].Peer.ID })
				}
				var fits bool
				err := reader.QueryRow(t.Context(), "SELECT (SELECT sum(n) FROM orders) = (SELECT sum(n) FROM payments)").Scan(&fits)
				if c.fails {
					wantError(t, name, err, "57P03")
				} else if err != nil || fits == c.skewed {
					t.Errorf("the streams fit: %v, with the error %v", fits, err)
				}
			})
		})
	}
}
