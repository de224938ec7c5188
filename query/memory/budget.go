package memory

import (
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// Budget counts the memory that one operator of a statement keeps, such as a sort or a hash table.
//
// An operator calls Fits for each row that it keeps, and spills to a file when Fits returns false. An operator that
// cannot spill calls AddBytes, which returns an error instead. work_mem alone would not protect the node from many
// statements at once, so the budget also checks the role's quota and the node's Limit, once every budgetStep bytes.
type Budget struct {
	Node    *Limit
	Ledger  *Ledger // the statement's ledger; if nil, nothing is counted for the role
	Site    any     // identifies the operator in the Ledger, together with What and Grows; may be nil
	WorkMem int64   // in bytes
	Used    int64
	What    string // the operator, for the message
	// Grows is set for data that cannot spill, such as a single value, or a table that any row may need. Such data is
	// limited by the node's memory, and not by work_mem.
	Grows bool
	// MaySpill reports whether the operator could move its rows to files without an error. If so, it spills early when
	// the node is short of memory, so that others need not wait. MaySpill may be nil.
	MaySpill func() bool
	// Unspillable is the part of Used that an Offer cannot free.
	Unspillable int64
	// Refused is set once the budget has refused to let the statement keep more memory.
	Refused bool

	overQuota error // set if the last check found the role's quota exceeded
	inReserve bool  // the last check needed memory that is reserved for other roles
}

// At returns a copy of b for the operator at the given site of the plan.
func (b Budget) At(site any) Budget {
	b.Site = site
	return b
}

// AddRow counts a row that the operator keeps. It fails if the row exceeds the budget.
func (b *Budget) AddRow(row []datum.Value) error { return b.AddBytes(datum.RowSize(row)) }

// budgetStep is how much a budget may grow between two checks of the node's memory.
const budgetStep = 64 << 10

// AddBytes counts n more bytes. It fails if they exceed the budget.
func (b *Budget) AddBytes(n int64) error {
	if b.count(n) && (b.Grows || b.Used <= b.WorkMem) {
		return nil
	}
	return b.Refusal()
}

// Fits adds n bytes to the count, and reports whether the operator may keep them in memory. If not, the operator
// should spill.
func (b *Budget) Fits(n int64) bool {
	steps := b.Used/budgetStep != (b.Used+n)/budgetStep
	return b.count(n) && b.Used <= b.WorkMem && !(steps && b.shouldYield())
}

// leastWorkMem replaces work_mem while the node is short of memory. It is half of a Workspace. The other half is for
// the buffers of temporary files.
const leastWorkMem = WorkspaceBytes / 2

// shouldYield reports whether the operator should spill although the node still has room.
func (b *Budget) shouldYield() bool {
	return b.MaySpill != nil && b.Node != nil && b.Used >= leastWorkMem && b.Node.held() > b.Node.half() && b.MaySpill()
}

// IsCounted reports whether the operator keeps enough to show in its Ledger.
func (b *Budget) IsCounted() bool { return b.Used >= budgetStep }

// count adds n bytes, and reports whether the node has memory for them. For the part beyond work_mem, it also requires
// room for a copy, because a list is copied when it grows, and a value is copied when it is sent.
func (b *Budget) count(n int64) bool {
	before := b.Used
	b.Used += n
	if before/budgetStep == b.Used/budgetStep {
		return true
	}
	copied := max(0, b.Used-b.WorkMem)
	if role := b.Ledger.role(); role != nil && b.Grows {
		role.makeRoom(copied)
	}
	b.overQuota = b.countForRole()
	b.inReserve = b.Ledger.role() != nil && b.Ledger.role().needsReserve(copied)
	return b.overQuota == nil && !b.inReserve && b.Node.Fits(copied)
}

// Spilled records that the operator has moved its rows to files, whose buffers take the given number of bytes.
func (b *Budget) Spilled(buffers int64) {
	_ = b.Ledger.Set(b.key(), b.Used+buffers, 0) // if the quota has no room for the buffers, the earlier count stays
}

func (b *Budget) key() any { return [3]any{b.Site, b.What, b.Grows} }

// countForRole charges b's bytes to the role, and fails if the quota has no room. An operator that can spill may take
// at most half of the remaining quota, because later operators may be unable to spill.
func (b *Budget) countForRole() error {
	spare := b.Used
	if b.Grows {
		spare = 0
	}
	return b.Ledger.Set(b.key(), b.Used, spare)
}

// Refusal is the error for an operator that may keep no more.
func (b *Budget) Refusal() error {
	b.Refused = true
	switch {
	case b.overQuota != nil:
		return b.overQuota
	case b.inReserve:
		b.Node.NoteFreed()
		return b.Ledger.role().refusal()
	case (b.Grows || b.Used < b.WorkMem) && b.Node != nil:
		return b.Node.refusal()
	}
	return pgerror.Newf(pgerrcode.OutOfMemory, "out of memory").
		WithDetail("The %s would need more than work_mem (%d bytes).", b.What, b.WorkMem).
		WithHint("Narrow the range that is read, or raise work_mem.")
}
