package memory

import (
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/pgerror"
)

// A statement that spills still takes memory: a page of its input, the rows for its next run, and a block for each run
// or partition. No Budget counts these, and nothing can free them. So spilling does not help a node on which a thousand
// statements do it at once, and some of them have to fail.
const (
	// SpillCost is an estimate of that memory.
	SpillCost = 512 << 10
	// leastSpills is how many statements may spill at once, however small the node's account is.
	leastSpills = 64
	// ownSpills is how many statements of a role may spill, whatever other roles do.
	ownSpills = 4
)

// CheckSpills returns an error if a statement of the session must not spill any more. own and all count the statements
// that spill, of its role and of the node. A nil Account has no limit.
func (a *Account) CheckSpills(own, all int64) error {
	if a == nil || own <= ownSpills || all <= max(leastSpills, a.role.node.quarter()/SpillCost) || !a.role.Crowded() {
		return nil
	}
	return pgerror.Newf(pgerrcode.OutOfMemory, "out of memory").
		WithDetail("The node is short of memory, and %d other statements and cursors use temporary files.", all-1).
		WithHint("Run fewer large queries at once, close cursors, or start the node with a larger --query-memory.")
}
