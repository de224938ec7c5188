package main

import (
	"context"
	"fmt"
	"time"

	"github.com/prometheus/procfs"

	"github.com/walle-log/walle/tools/rig"
)

// walle is a cluster with its default settings. Each session claims a stream on the first node.
type walle struct {
	sqlClient
	program string
	prefix  string // the prefix of the nodes' names, which must differ between clusters
	old     bool   // the program is an older release, which may not support workers
	nodes   []*rig.Node
}

func (w *walle) start(ctx context.Context, s *rig.Site) (string, error) {
	cluster, err := s.StartCluster(ctx, rig.Config{Program: w.program, Nodes: servers, Prefix: w.prefix})
	if err != nil {
		return "", err
	}
	n := cluster.Nodes[0]
	w.sqlClient = sqlClient{addr: n.SQL, url: n.URL(), create: []string{"CREATE STREAM {log}", "CLAIM STREAM {log}"}}
	w.nodes = cluster.Nodes
	w.schema.before = []string{
		"CREATE STREAM orders (id bigint PRIMARY KEY, kind text, body jsonb) WITH (writers = 'any')",
		"CREATE STREAM events (" + eventColumns + ") WITH (writers = 'any', key = 'k')",
	}
	return versionWhenReady(ctx, func(ctx context.Context) error { return n.Do(ctx) }, w.program, "version")
}

func (w *walle) secondServer() system {
	second, n := *w, w.nodes[1]
	second.addr, second.url = n.SQL, n.URL()
	return &second
}

func (w *walle) stopThird() (start func(context.Context) error, err error) {
	up, err := w.nodes[2].Stop()
	return func(context.Context) error { up(); return nil }, err
}

func (w *walle) hasCaughtUp(ctx context.Context, log string) error {
	return w.holds(ctx, fmt.Sprintf(`SELECT count(*) = %d AND min(flush) = max(flush)
		FROM walle.replicas WHERE stream = '%s' AND reached AND missing = 0`, servers, log))
}

// processorTime needs Linux, and is 0 elsewhere.
func (w *walle) processorTime() (total time.Duration) {
	for _, n := range w.nodes {
		process, _ := procfs.NewProc(n.PID()) // if NewProc fails, Stat fails too
		if stat, err := process.Stat(); err == nil {
			total += time.Duration(stat.CPUTime() * float64(time.Second))
		}
	}
	return total
}
