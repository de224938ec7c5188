package main

import (
	"context"
	"errors"
	"os"

	"github.com/walle-log/walle/sqltests"
)

// temporaryNodes is a cluster whose directory is removed when the cluster is closed.
type temporaryNodes struct {
	*sqltests.Cluster
	dir string
}

func startNodes(ctx context.Context, program string, count int) (*temporaryNodes, error) {
	dir, err := os.MkdirTemp("", "walle-oracle-")
	if err != nil {
		return nil, err
	}
	cluster, err := sqltests.StartCluster(ctx, program, dir, count)
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	return &temporaryNodes{cluster, dir}, nil
}

func (n *temporaryNodes) Close() error { return errors.Join(n.Cluster.Close(), os.RemoveAll(n.dir)) }
