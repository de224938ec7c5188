package catalog

import (
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// ToldSystem returns the configuration of the system stream that this node tells others.
func (c *Catalog) ToldSystem() replication.Configuration {
	body, _ := c.serveSystem(c.closing, nil)
	info, _ := state.DecodeSystemInfo(body)
	return info.Config
}
