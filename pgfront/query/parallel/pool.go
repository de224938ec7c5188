package parallel

import (
	"sync/atomic"

	"github.com/walle-log/walle/pgfront/query/memory"
)

const (
	// partBytes is about the most memory that a part holds: its entries, and partValues values.
	partBytes = 2 << 20
	// memoryShare is the fraction of the memory for statements that all parts together may hold.
	memoryShare = 16
)

// Pool limits the parts of all scans of a node. Any goroutine may use it.
type Pool struct {
	memory *memory.Limit
	parts  counter // that crews hold
}

// NewPool returns the pool of a node.
func NewPool(limit *memory.Limit) *Pool { return &Pool{memory: limit} }

// reserveParts returns how many of the wanted parts there is memory for. The caller subtracts them from p.parts later.
func (p *Pool) reserveParts(wanted int) int {
	most := int(p.memory.Bytes / memoryShare / partBytes)
	n := min(wanted, most)
	if n < 2 || !p.memory.Fits(int64(n)*partBytes) || !p.parts.addUpTo(n, most) {
		return 0
	}
	return n
}

type counter struct{ atomic.Int64 }

// addUpTo adds n unless the count would then exceed most.
func (c *counter) addUpTo(n, most int) bool {
	if c.Add(int64(n)) > int64(most) {
		c.Add(-int64(n))
		return false
	}
	return true
}
