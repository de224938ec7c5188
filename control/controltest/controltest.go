// Package controltest starts test clusters whose nodes run a catalog and all jobs of package control.
//
// To test it: go test ./control/mover ./control/archiver
package controltest

import (
	"math/rand/v2"
	"testing"

	"github.com/walle-log/walle/catalog/catalogtest"
	"github.com/walle-log/walle/control"
)

// New starts a cluster of n nodes.
func New(t testing.TB, n int) *catalogtest.Cluster { return FoundedBy(t, n, n, 0) }

// FoundedBy is like catalogtest.FoundedBy, with jobs.
func FoundedBy(t testing.TB, n, founders, saves int) *catalogtest.Cluster {
	c := catalogtest.Unopened(t, n)
	c.Saves = saves
	c.Jobs = func(i int) (stop func()) { return start(c, i, control.Config{}) }
	c.Found(founders)
	return c
}

// start starts the jobs of node i. It sets the required fields of cfg.
func start(c *catalogtest.Cluster, i int, cfg control.Config) (stop func()) {
	n := c.Nodes[i]
	cfg.Catalog, cfg.Engine, cfg.Meta, cfg.Self = c.Catalogs[i], n.Engine, n.Store, n.Peer.ID
	cfg.Random, cfg.Alive, cfg.Links = rand.Uint64, c.Alive(i), n.Net.Changed
	jobs, err := control.Start(cfg)
	if err != nil {
		c.T.Fatal(err)
	}
	return jobs.Close
}
