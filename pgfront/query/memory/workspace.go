package memory

import "context"

// A statement that sorts, joins or groups has buffers that it cannot spill: a page of each input, the rows for its next
// run, and a block for each run or partition. No Budget counts these, so a thousand such statements at once would overrun
// the node. Each borrows them as its workspace. On a full node it waits for that, at best before it has read a page.
const (
	// WorkspaceBytes is an estimate of those buffers.
	WorkspaceBytes = 512 << 10
	// leastWorkspaces is how many the floor has room for, however small the node's account is.
	leastWorkspaces = 64
	// ownWorkspaces is how many a role gets at once, even if those of other roles are never repaid.
	ownWorkspaces = 4
)

// Workspace is the loan of one statement. The goroutine of the statement owns it.
type Workspace struct{ loan *Loan }

// Await borrows the workspace, unless the statement has it already. Without an Account it does nothing.
func (w *Workspace) Await(ctx context.Context, a *Account) error {
	if a == nil {
		return nil
	}
	if w.loan == nil {
		w.loan = &Loan{Account: a, Purpose: Work}
	}
	return w.loan.Await(ctx, WorkspaceBytes)
}

// Repay ends the loan, or its wait.
func (w *Workspace) Repay() {
	if w.loan != nil {
		w.loan.Repay()
	}
}
