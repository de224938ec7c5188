package memory

import (
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// Budget counts the memory that one operator keeps.
type Budget struct {
	Node    *Limit
	Ledger  *Ledger // of the statement; nil counts nothing for its role
	Site    any     // the operator in the Ledger; nil is shared by all with the same What
	WorkMem int64   // in bytes
	Used    int64
	What    string // the operator, for the message
	// Grows is set for what has to be in memory: one value, or a table that each row may need. Not
	// work_mem limits it, but the memory of the node.
	Grows bool
	// MaySpill reports whether files would take the operator's rows without an error. If so, the operator yields its memory
	// before others have to wait. It may be nil.
	MaySpill func() bool
	// Unspillable is the part of Used that an Offer cannot free.
	Unspillable int64
	// Refused is set once a statement was told that it may keep no more.
	Refused bool

	overQuota error // the last step exceeded the quota of the role
	inReserve bool  // it needed memory that is reserved for other roles
}

// At returns b for the operator at a site of the plan.
func (b Budget) At(site any) Budget {
	b.Site = site
	return b
}

// AddRow counts a row that is kept. It fails if that is too much.
func (b *Budget) AddRow(row []datum.Value) error { return b.AddBytes(datum.RowSize(row)) }

// budgetStep is how far a budget may grow before it asks for the memory of all.
const budgetStep = 64 << 10

// AddBytes counts n bytes more. It fails if that is too much.
func (b *Budget) AddBytes(n int64) error {
	if b.count(n) && (b.Grows || b.Used <= b.WorkMem) {
		return nil
	}
	return b.Refusal()
}

// Fits counts n bytes more, and tells whether an operator may keep them. One that has files for
// what does not fit puts it there.
func (b *Budget) Fits(n int64) bool {
	steps := b.Used/budgetStep != (b.Used+n)/budgetStep
	return b.count(n) && b.Used <= b.WorkMem && !(steps && b.shouldYield())
}

// leastWorkMem replaces work_mem while the node saves memory. The other half of a workspace is for the buffers of files.
const leastWorkMem = WorkspaceBytes / 2

// shouldYield reports whether the operator should spill although the node still has room.
func (b *Budget) shouldYield() bool {
	return b.MaySpill != nil && b.Node != nil && b.Used >= leastWorkMem && b.Node.held() > b.Node.half() && b.MaySpill()
}

// IsCounted reports whether the operator keeps enough to show in its Ledger.
func (b *Budget) IsCounted() bool { return b.Used >= budgetStep }

// count counts n bytes more, and tells whether the node has memory for them. Beyond work_mem there has to
// be room for a copy too: a list is copied when it grows, and a value when it is sent.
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

// Spilled says that the operator has put its rows into files, whose buffers take so many bytes.
func (b *Budget) Spilled(buffers int64) {
	_ = b.Ledger.Set(b.key(), b.Used+buffers, 0) // if the quota has no room for them, the earlier count stays
}

func (b *Budget) key() any { return [3]any{b.Site, b.What, b.Grows} }

// countForRole returns an error if the role may not keep what b counts. An operator that can use files takes at most
// half of what is left of a quota, because the operators after it may not be able to.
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
