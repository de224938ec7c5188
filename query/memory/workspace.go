package memory

import "context"

// A statement that sorts, joins or groups has buffers that it cannot spill: a page of each input, the rows for its
// next run, and a block for each run or partition. No Budget counts these buffers, so a thousand such statements at
// once would overrun the node. Each statement therefore borrows the buffers as its workspace, but only while it runs:
// see Account.LeaveWorkspaces.
const (
	// WorkspaceBytes is an estimate of those buffers.
	WorkspaceBytes = 512 << 10
	// leastWorkspaces is how many workspaces are lent even if the node is full, however small the node's limit is.
	leastWorkspaces = 64
	// ownWorkspaces is how many workspaces each role gets without waiting, even if other roles never repay theirs.
	ownWorkspaces = 4
)

// Workspace is the loan of one statement. The goroutine of the statement owns it. Without an Account it borrows nothing.
type Workspace struct {
	Account *Account
	loan    *Loan // nil until it is needed: most statements are short
}

// Await borrows the workspace before a long read. At that point the statement holds almost nothing, and can afford to
// wait.
//
// Idle cursors and slow readers keep their buffers without holding a workspace, so the wait for a workspace does not
// limit how many of them there are. If a role has pushed the node over its limit with such buffers, Await refuses the
// role's next long query.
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

// Take borrows the workspace for a statement that has to spill and has not called Await, such as a short statement on
// a full node. The statement already holds rows, so Take does not wait. It fails if even the node's headroom is used
// up.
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

// LeaveWorkspaces repays the workspaces of a session that is about to wait for its client, which may take any time.
// By now the buffers are allocated, so the measured heap accounts for them. The statements borrow again when they begin
// another long read or another file.
func (a *Account) LeaveWorkspaces() {
	if a.Borrowed(Work)+a.Borrowed(Spill) > 0 {
		a.repayIf(func(n *Loan) bool { return n.Bytes() > 0 && (n.Purpose == Work || n.Purpose == Spill) })
	}
}
