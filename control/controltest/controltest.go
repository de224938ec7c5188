// Package controltest runs clusters for tests whose nodes have a catalog and all jobs of package control.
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
	c.Jobs = func(i int) (stop func()) {
		n := c.Nodes[i]
		jobs, err := control.Start(control.Config{
			Catalog: c.Catalogs[i], Engine: n.Engine, Meta: n.Store, Self: n.Peer.ID,
			Random: rand.Uint64, Alive: c.Alive(i), Links: n.Net.Changed,
		})
		if err != nil {
			t.Fatal(err)
		}
		return jobs.Close
	}
	c.Found(founders)
	return c
}
