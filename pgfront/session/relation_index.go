package session

import (
	"github.com/walle-log/walle/pgfront/index"
	"github.com/walle-log/walle/pgfront/reading"
)

// openIndexes starts building indexes on this node. The processor time for each index is charged to the owner of its
// stream.
func openIndexes(n *Node) *index.Registry {
	c := &n.cfg
	r := index.NewRegistry(index.Config{Catalog: c.Catalog, Keys: c.Keys, Peers: c.Peers, Memory: n.memory, Node: c.Node,
		Turns: n.turns, Usage: n.cluster.Usage.Local, Release: c.Version, Describe: StreamDesc, SetHeader: reading.SetHeader})
	if c.Keys != nil {
		c.Keys.Define(r.DueDefinitions)
	}
	return r
}
