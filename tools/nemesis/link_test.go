package main

import (
	"context"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/walle-log/walle/tools/rig/network"
)

// TestOneLink fails if a node can't change names, or does not know them, while the link between
// two nodes is down and both reach the third.
func TestOneLink(t *testing.T) {
	c := namespaces(t, 3, nil)
	for _, pair := range [][2]int{{1, 2}, {1, 3}, {2, 3}} {
		name := fmt.Sprintf("cut_%d_%d", pair[0], pair[1])
		lift := c.network.Impose(&network.Rule{Loss: 1, Link: func(from, to int) bool {
			return from == pair[0] && to == pair[1] || from == pair[1] && to == pair[0]
		}})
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

// namespaces starts nodes with a network of their own.
func namespaces(t testing.TB, nodes int, d network.Distance) *cluster {
	if testing.Short() || os.Getuid() != 0 {
		t.Skip("makes network namespaces, which needs root")
	}
	c, err := startCluster(t.Context(), clusterConfig{walle: walleBinary(t), dir: t.TempDir(), nodes: nodes, distance: d, logLevel: "warn"}, t.Logf)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	if c.network == nil {
		t.Skip("this machine makes no network namespaces")
	}
	return c
}

// statementPatience is more than a change of names may take.
const statementPatience = 15 * time.Second

// within runs one statement on a node.
func (c *cluster) within(ctx context.Context, node int, query string) error {
	ctx, cancel := context.WithTimeout(ctx, statementPatience)
	defer cancel()
	conn, err := c.connect(ctx, node, nil)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	_, err = conn.Exec(ctx, query)
	return err
}
