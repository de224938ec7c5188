package catalog

import (
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
)

// ToldSystem returns the configuration of the system stream that this node tells others.
func (c *Catalog) ToldSystem() replication.Configuration {
	return c.serveSystem(c.closing, rpc.None{}).Config
}
