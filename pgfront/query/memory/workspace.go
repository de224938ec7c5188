package memory

import (
	"context"
	"sync/atomic"
)

// A statement that sorts, joins or groups has buffers that it cannot spill: a page of each input, the rows for its next
// run, and a block for each run or partition. No Budget counts these, so a thousand such statements at once would overrun
// the node. Each borrows them as its workspace.
const (
	// WorkspaceBytes is an estimate of those buffers.
	WorkspaceBytes = 512 << 10
	// leastWorkspaces is how many a floor has room for, however small the node's account is.
	leastWorkspaces = 64
	// ownWorkspaces is how many a role need not wait for, even if those of other roles are never repaid.
	ownWorkspaces = 4
)

// Workspace is the loan of one statement. The goroutine of the statement owns it. Without an Account it borrows nothing.
type Workspace struct {
	Account *Account
	loan    *Loan        // nil until it is needed: most statements are short
	worked  *atomic.Bool // where progress is noted; nil if nobody waits for this loan
	err     error        // stays, because a step may ignore the error of a subquery, and must not wait a second time
}

// Await borrows the workspace before a long read, when the statement holds next to nothing, and can afford to wait.
func (w *Workspace) Await(ctx context.Context) error { return w.borrow(ctx, Work) }

// Take borrows it for a statement that has to spill without having waited. That may be a short one on a full node, and
// it holds rows already. So it does not wait: it fails if even the node's headroom is used up.
func (w *Workspace) Take() error { return w.borrow(context.Background(), Spill) }

func (w *Workspace) borrow(ctx context.Context, p Purpose) error {
	if w.Account != nil && w.loan == nil {
		w.loan = &Loan{Account: w.Account, Purpose: p}
		if w.err = w.loan.Await(ctx, WorkspaceBytes); w.err == nil && p == Work {
			w.worked = w.progressFlag()
		}
	}
	return w.err
}

// progressFlag returns the flag of those who gain from the loan's end. An overdraft frees no place for another role.
func (w *Workspace) progressFlag() *atomic.Bool {
	if l := w.loan.lender(); !l.isOverdrawn(w.loan) {
		return &l.worked
	}
	return &w.Account.role.worked
}

// NoteProgress says that the statement computes. Those that wait for its workspace keep waiting, since it will end.
func (w *Workspace) NoteProgress() {
	if w.worked != nil && !w.worked.Load() {
		w.worked.Store(true)
	}
}

// Repay ends the loan, or its wait.
func (w *Workspace) Repay() {
	if w.loan != nil {
		w.loan.Repay()
	}
}
