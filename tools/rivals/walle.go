package main

import (
	"context"
	"os/exec"

	"github.com/walle-log/walle/internal/launch"
)

// walle is a cluster with its default settings. Each session claims a stream on the first node.
type walle struct {
	sqlClient
	program string
	old     bool // it may lack workers
}

func (w *walle) start(ctx context.Context, s *site) (string, error) {
	cluster := &launch.Cluster{Program: w.program, Dir: s.dir}
	s.onClose(cluster.Close)
	nodes, err := cluster.Add(servers)
	if err != nil {
		return "", err
	}
	for _, n := range nodes {
		n.Flags = launch.FoundFlags(nodes)
		if err := n.Start(); err != nil {
			return "", err
		}
	}
	w.sqlClient = sqlClient{addr: nodes[0].SQL, user: "walle", create: []string{"CREATE STREAM {log}", "CLAIM STREAM {log}"}}
	err = await(ctx, nodes[0].Process, func(ctx context.Context) error {
		return w.holds(ctx, "SELECT count(*) = 3 FROM walle.nodes WHERE alive AND sql_addr <> ''")
	})
	if err != nil {
		return "", err
	}
	return firstLine(exec.Command(w.program, "version"))
}
