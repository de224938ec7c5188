package footprint

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/server/budget"
	"github.com/walle-log/walle/tools/rig"
)

// settleTime is how long a node has to let go of its memory. It is well below the 30 s after which an idle sequencer
// ends, which would hide what a busy one keeps.
const settleTime = 15 * time.Second

// pooledBytes is for the buffers that a node keeps for all streams together, above all Pebble's batches of 4 MiB.
const pooledBytes = 16 << 20

// A trial is the cluster of one test.
type trial struct {
	shape
	t        *testing.T
	ctx      context.Context
	site     *rig.Site
	nodes    []*rig.Node
	sessions []*pgx.Conn // one on each node
	began    []int64     // the live heap of each node
}

func newTrial(t *testing.T, program string, s shape) *trial {
	tr := &trial{shape: s, t: t, ctx: t.Context()}
	var err error
	tr.site, err = rig.Open(t.TempDir(), nil)
	tr.must(err)
	t.Cleanup(func() { tr.must(tr.site.Close(nil)) })
	tr.site.OnExit = func(e rig.Exit) {
		if e.Err != nil {
			t.Error(e.Err)
		}
	}
	cfg := rig.Config{Program: program, Nodes: 3, Flags: []string{"--memory", "512MiB"}}
	if s.alone {
		cfg.Nodes = 1
	}
	cluster, err := tr.site.StartCluster(tr.ctx, cfg)
	tr.must(err)
	tr.nodes = cluster.Nodes
	for i := range tr.nodes {
		tr.sessions = append(tr.sessions, tr.connect(i, nil))
	}
	return tr
}

func (tr *trial) must(err error) {
	tr.t.Helper()
	if err != nil {
		tr.t.Fatal(err)
	}
}

// connect opens a session that lasts until the test ends. Consecutive numbers choose the nodes in turn.
func (tr *trial) connect(number int, settings map[string]string) *pgx.Conn {
	conn, err := tr.site.Connect(tr.ctx, tr.nodes[number%len(tr.nodes)].URL(), settings)
	tr.must(err)
	tr.t.Cleanup(func() { rig.HangUp(conn) })
	tr.must(rig.Exec("SET append_timeout = '10min'")(tr.ctx, conn))
	return conn
}

// spread does steps through all nodes at once.
func (tr *trial) spread(steps []rig.Step) {
	tr.t.Helper()
	failures := make([]error, len(tr.sessions))
	var running sync.WaitGroup
	for n, conn := range tr.sessions {
		running.Go(func() {
			for i := n; i < len(steps) && failures[n] == nil; i += len(tr.sessions) {
				failures[n] = steps[i](tr.ctx, conn)
			}
		})
	}
	running.Wait()
	tr.must(errors.Join(failures...))
}

func (tr *trial) forTables(step func(table string) rig.Step) {
	tr.t.Helper()
	var steps []rig.Step
	for _, table := range tr.tableNames() {
		steps = append(steps, step(table))
	}
	tr.spread(steps)
}

func (tr *trial) forBatches(step func(batch) rig.Step) {
	tr.t.Helper()
	var steps []rig.Step
	for _, b := range tr.batches() {
		steps = append(steps, step(b))
	}
	tr.spread(steps)
}

// begin measures the heaps. Tables, sessions and followers exist by then, so what they cost at rest does not count.
func (tr *trial) begin() {
	tr.began = nil
	for _, n := range tr.nodes {
		heap, err := readHeap(tr.ctx, tr.site, n)
		tr.must(err)
		tr.began = append(tr.began, heap.bytes)
	}
}

// check fails if a node has outgrown its memory, or keeps more than its caches may.
func (tr *trial) check() {
	shares := budget.Divide(budget.Config{Limit: budget.Least})
	caches := int64(shares.Versions+shares.KeyBlocks+shares.Packs) + pooledBytes
	deadline := time.Now().Add(settleTime)
	for i, n := range tr.nodes {
		heap, err := readHeap(tr.ctx, tr.site, n)
		for err == nil && heap.bytes > tr.began[i]+caches && time.Now().Before(deadline) {
			time.Sleep(time.Second / 2)
			heap, err = readHeap(tr.ctx, tr.site, n)
		}
		tr.must(err)
		peak, kept := n.PeakMemory(), heap.bytes-tr.began[i]
		tr.t.Logf("%s: %d MiB at the peak, %+d MiB of live heap", n.Name, peak>>20, kept>>20)
		if peak > budget.Least {
			tr.t.Errorf("%s has outgrown its memory", n.Name)
		}
		if kept > caches {
			tr.t.Errorf("%s keeps more than the %d MiB of its caches:\n%s", n.Name, caches>>20, heap.largest())
		}
		if err := n.Do(tr.ctx, rig.Holds("SELECT cardinality(array_agg(g)) = 100000 FROM generate_series(1, 100000) g")); err != nil {
			tr.t.Error(fmt.Errorf("%s: %w", n.Name, err))
		}
	}
}
