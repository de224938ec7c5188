package server

import (
	"cmp"
	"fmt"
	"log/slog"
	"sync"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/internal/size"
	"github.com/walle-log/walle/server/budget"
)

// goLimit returns the original GOMEMLIMIT. Its first call comes before limitMemory replaces that limit.
var goLimit = sync.OnceValue(budget.GoLimit)

// memory returns the node's shares of the memory limit.
func (c *Config) memory() budget.Shares {
	limit := budget.MachineLimit()
	if c.Memory > 0 {
		limit = min(limit, int64(c.Memory))
	}
	return budget.Divide(budget.Config{
		Limit: limit, GoLimit: goLimit(), Queries: int64(c.Queries), Nodes: c.Nodes,
	})
}

// limitMemory applies the memory limits that hold for the whole process. If they are too tight, it only warns, because
// a node needs much less memory under a light load.
func limitMemory(m budget.Shares, log *slog.Logger) (stop func()) {
	switch {
	case m.Limit < budget.Least:
		log.Warn("too little memory: the node may be killed under load; raise the limit of its container or service, or --memory",
			"memory", size.Text(m.Limit), "needed", size.Text(budget.Least))
	case m.Overdrawn():
		log.Warn("the heap may outgrow the memory limit; lower or remove --query-memory and GOMEMLIMIT",
			"memory", size.Text(m.Limit), "heap", size.Text(m.Heap), "query_memory", size.Text(m.Queries))
	}
	return m.Enforce()
}

// archiveCache returns the size of the archive's cache. The cache is on the heap, so it counts against --query-memory.
func (c *Config) archiveCache() int64 {
	return cmp.Or(int64(c.ArchiveCache), min(archive.CacheBytesDefault, c.memory().Queries/4))
}

func (c *Config) checkArchiveCache() error {
	if cache, queries := c.archiveCache(), c.memory().Queries; cache > queries/2 {
		return fmt.Errorf("--archive-cache %s is more than half of --query-memory, %s, and would leave too little for queries",
			size.Text(cache), size.Text(queries))
	}
	return nil
}

// logLimits logs the node's limits at its start.
func (s *server) logLimits() {
	memory, space := s.memory.Queries, s.store.Space()
	s.log.Info("limits", "max_connections", s.files.connections, "open_files", s.files.limit, "query_memory", size.Text(memory),
		"memory_for_large_messages", size.Text(s.memory.Messages), "min_free", size.Text(space.Reserve),
		"archive_cache", size.Text(s.cfg.archiveCache()), "memory", size.Text(s.memory.Limit))
}
