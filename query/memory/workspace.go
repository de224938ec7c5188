package memory

import "context"

// A statement that sorts, joins or groups has buffers that it cannot spill: a page of each input, the rows for its next
// run, and a block for each run or partition. No Budget counts these, so a thousand such statements at once would overrun
// the node. Each borrows them as its workspace, but only while it runs: see Account.LeaveWorkspaces.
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
	loan    *Loan // nil until it is needed: most statements are short
}

// Await borrows the workspace before a long read, when the statement holds next to nothing, and can afford to wait.
//
// Idle cursors and slow readers keep their buffers without a workspace, so the queue does not limit their number. A role
// that has overdrawn the account with them begins no more long queries.
func (w *Workspace) Await(ctx context.Context) error {
	if !w.lacks() {
		return nil
	}
	if err := w.borrow(ctx, Work); err != nil {
		return err
	}
	r := w.Account.role
	if r.used.Load() <= leastWorkspaces*WorkspaceBytes || r.node.held() <= r.node.Bytes {
		return nil
	}
	return r.checkOverdraft()
}

// Take borrows it for a statement that has to spill without having waited. That may be a short one on a full node, and
// it holds rows already. So it does not wait: it fails if even the node's headroom is used up.
func (w *Workspace) Take() error {
	if !w.lacks() {
		return nil
	}
	return w.borrow(context.Background(), Spill)
}

func (w *Workspace) lacks() bool { return w.Account != nil && (w.loan == nil || w.loan.Bytes() == 0) }

func (w *Workspace) borrow(ctx context.Context, p Purpose) error {
	w.loan = &Loan{Account: w.Account, Purpose: p}
	err := w.loan.Await(ctx, WorkspaceBytes)
	if err != nil {
		w.loan.Repay()
	}
	return err
}

// Repay ends the loan, or its wait.
func (w *Workspace) Repay() {
	if w.loan != nil {
		w.loan.Repay()
	}
}

// LeaveWorkspaces repays the workspaces of a session that waits for its client, which may take any time. What its
// statements hold is on the heap by now. They borrow again when they begin another long read or another file.
func (a *Account) LeaveWorkspaces() {
	if a.Borrowed(Work)+a.Borrowed(Spill) > 0 {
		a.repayIf(func(n *Loan) bool { return n.Bytes() > 0 && (n.Purpose == Work || n.Purpose == Spill) })
	}
}
