package server

import (
	"cmp"
	"fmt"
	"math"
	"runtime/debug"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/internal/size"
	"github.com/walle-log/walle/pgfront"
)

// With a low --query-memory, the memory limit gets an extra for the rest of the node, up to a total of memoryAmple.
const (
	memoryExtra = 256 << 20
	memoryAmple = 1 << 30
)

// limitMemory makes the garbage collector work harder when the process comes near its
// limit: the memory for queries, and half as much for large messages and rows. Otherwise
// there could be as much garbage in addition. If the operator has set GOMEMLIMIT, that
// applies instead.
func limitMemory(queries int64) {
	if debug.SetMemoryLimit(-1) == math.MaxInt64 {
		limit := queries + queries/2
		debug.SetMemoryLimit(max(limit, min(limit+memoryExtra, memoryAmple)))
	}
}

func (c *Config) queryMemory() int64 { return cmp.Or(int64(c.Queries), pgfront.DefaultQueryMemory()) }

// archiveCache returns the size of the archive's cache. That is on the heap, and so counts against queryMemory.
func (c *Config) archiveCache() int64 {
	return cmp.Or(int64(c.ArchiveCache), min(archive.CacheBytesDefault, c.queryMemory()/4))
}

func (c *Config) checkArchiveCache() error {
	if c.archiveCache() > c.queryMemory()/2 {
		return fmt.Errorf("--archive-cache %s is more than half of --query-memory, %s, and would leave too little for queries",
			size.Text(c.archiveCache()), size.Text(c.queryMemory()))
	}
	return nil
}

// logLimits logs the node's limits at its start.
func (s *server) logLimits() {
	memory, space := s.sql.front.QueryMemory(), s.store.Space()
	s.log.Info("limits", "max_connections", s.files.connections, "open_files", s.files.limit, "query_memory", size.Text(memory),
		"memory_for_large_messages", size.Text(memory/2), "min_free", size.Text(space.Reserve),
		"archive_cache", size.Text(s.cfg.archiveCache()))
}
