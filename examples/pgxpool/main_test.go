package main

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/longtest"
	"github.com/walle-log/walle/tools/rig"
	"github.com/walle-log/walle/tools/rig/network"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A pool whose connections all go to one node must write again soon after that node is cut off from the others, although
// the node keeps those connections open.
func TestPartition_Slow(t *testing.T) {
	longtest.Slow(t)
	const connections, limit = 16, 30 * time.Second
	w, err := network.Open(3, nil)
	if err != nil {
		installed.Need(t, fmt.Errorf("no network namespaces: %w", err))
	}
	site, err := rig.Open(t.TempDir(), w)
	must(t, err)
	defer func() { must(t, site.Close(nil)) }()
	program, err := rig.Program(site.Dir)
	must(t, err)
	cluster, err := site.StartCluster(t.Context(), rig.Config{Program: program, Nodes: 3})
	must(t, err)
	config, err := pgxpool.ParseConfig(cluster.URL())
	must(t, err)
	config.ConnConfig.DialFunc, config.MaxConns, config.MinConns = site.Dial, connections, connections
	pool, err := openPool(config)
	must(t, err)
	defer pool.Close()
	must(t, exec(pool, "CREATE TABLE visits (n int)"))

	for round := range longtest.Or(1, 5) {
		must(t, cluster.Nodes[0].Await(t.Context(), func(ctx context.Context) (err error) {
			var node string
			if err = pool.QueryRow(ctx, "SHOW walle.node").Scan(&node); err == nil && node != "n1" {
				pool.Reset()
				return fmt.Errorf("the pool uses %s", node)
			}
			return err
		}))
		must(t, exec(pool, "INSERT INTO visits VALUES (0)"))
		heal := w.Impose(&network.Rule{Loss: 1, Link: network.Between([]int{1}, []int{2, 3})})
		began := time.Now()
		for saved := 0; saved < 2*connections; {
			err := exec(pool, fmt.Sprintf("INSERT INTO visits VALUES (%d)", round+1))
			if err == nil {
				saved++
				continue
			}
			t.Logf("after %v: %v", time.Since(began), err)
			if time.Since(began) > limit {
				t.Fatal("the pool has not left the node")
			}
		}
		t.Logf("the pool writes again after %v", time.Since(began))
		heal()
	}
}
