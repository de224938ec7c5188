package memory

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/internal/turn"
)

// Purpose is what a loan is for. Each has a floor and a queue of its own, so readers never hold up an append, and a
// session that holds a loan can wait for one of a later purpose without a deadlock.
type Purpose int

const (
	Input   Purpose = iota // the buffers of a COPY, and the rows of a batch, while more input arrives
	Copy                   // the rows that a COPY reads back from its spool
	Message                // a large message of a client
	Work                   // the buffers of a long statement: see Workspace
	Spill                  // the same for any other statement that spills. Nothing waits for them
	Read                   // a large entry or row, on its way to a client
	Serve                  // a large entry, on its way to another node
	Ahead                  // buffers that only make a read faster. Nothing waits for them
	purposes
)

// isOptional reports whether the borrower has another way if it is refused.
func (p Purpose) isOptional() bool { return p == Ahead }

// fillsSocket reports whether the client may go on sending while the borrower waits.
func (p Purpose) fillsSocket() bool { return p == Message || p == Input }

// Loan is memory that is admitted before it is filled, and repaid when its content has been passed on. One goroutine at
// a time calls it. It must not be copied after its first use.
type Loan struct {
	Account *Account
	Purpose Purpose
	// Cost is how many bytes are borrowed for each one that is held; 0 is 1. The rest is room for copies that may follow.
	Cost int64

	bytes atomic.Int64 // lender.mu guards its changes, and what follows
	// An overdraft is the part of bytes beyond the floor. It was granted in this period: see lender.promised.
	overdraft, period int64
	request           atomic.Pointer[request] // nil unless it is in the queue
}

// request is the wait of a loan.
type request struct {
	bytes int64
	since time.Time
	done  chan struct{} // closed once the loan is granted, or err is set
	err   error
}

// Bytes returns the size of the loan.
func (n *Loan) Bytes() int64 { return n.bytes.Load() }

// held returns how much of a loan of so many bytes counts for its role.
func (n *Loan) held(bytes int64) int64 {
	if n.Purpose == Message { // that has a Charge
		return 0
	}
	return bytes / max(1, n.Cost)
}

func (n *Loan) lender() *lender { return n.Account.role.node.lender }

// Try raises the loan to so many bytes, if that needs no wait.
func (n *Loan) Try(bytes int64) bool { return bytes <= n.Bytes() || n.lender().try(n, bytes) }

// Await raises the loan to so many bytes. It fails with 53200 if the loans of its role have not moved for 30 seconds.
// When ctx ends, the loan keeps its place until Repay, since a follower interrupts its read for each heartbeat.
//
// A session that holds a large entry or row does not wait for another, or for a workspace, because others may be waiting
// for what it holds. Nor does it wait for a second workspace.
func (n *Loan) Await(ctx context.Context, bytes int64) error {
	for !n.Try(bytes) {
		if n.mustNotWait() {
			return n.lender().force(n, bytes)
		}
		if err := n.wait(ctx, n.lender().enqueue(n, bytes)); err != nil {
			return err
		}
	}
	return nil
}

func (n *Loan) mustNotWait() bool {
	switch a := n.Account; n.Purpose {
	case Work:
		return a.Borrowed(Work)+a.Borrowed(Read) > n.Bytes()
	case Spill:
		return true
	case Read:
		return a.Borrowed(Read) > n.Bytes()
	}
	return false
}

func (n *Loan) wait(ctx context.Context, r *request) error {
	n.Account.waits.Add(1)
	defer n.Account.waits.Add(-1)
	turn.Of(ctx).Pause()
	select {
	case <-r.done:
		return r.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Confirm is called before a client may fill more of the loan, which can be long after it was granted. If that was only
// because the node had room, and the room is gone, the loan waits again.
func (n *Loan) Confirm(ctx context.Context, more int64) error {
	if !n.lender().isOverdrawn(n) || n.Account.role.Fits(more) {
		return nil
	}
	bytes := n.Bytes()
	n.Repay()
	return n.Await(ctx, bytes)
}

// Demand is Try for a borrower that would otherwise wait, or go on without the loan. It fails if it cannot raise the loan,
// and the node would be well beyond its limit once the sockets of all clients have filled.
func (n *Loan) Demand(bytes int64) error {
	if n.Try(bytes) {
		return nil
	}
	node := n.Account.role.node
	return node.checkOverdraft(node.unfilledSockets())
}

// Check is for a loan that lasts as long as its client likes, and whose borrower cannot wait again. It fails if the loan was
// granted only because the node had room, and the node is now well beyond its limit.
func (n *Loan) Check() error {
	if !n.lender().isOverdrawn(n) {
		return nil
	}
	return n.Account.role.node.checkOverdraft(0)
}

// Repay ends the loan, or its wait. It can be used again.
func (n *Loan) Repay() {
	if n.request.Load() != nil || n.Bytes() > 0 { // a grant sets bytes before it clears request
		n.lender().repay(n)
	}
}
