package memory

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/internal/turn"
)

// Purpose says what a loan is for. Each purpose has its own floor and queue, so readers never delay an append. A
// session that holds a loan can wait for a loan of a later purpose in this list without a deadlock.
type Purpose int

const (
	Input   Purpose = iota // the buffers of a COPY, and the rows of a batch, while more input arrives
	Copy                   // the rows that a COPY reads back from its spool
	Message                // a large message of a client
	Work                   // the buffers of a long statement: see Workspace
	Spill                  // the buffers of any other statement that spills; this loan never waits
	Read                   // a large entry or row, on its way to a client
	Serve                  // a large entry, on its way to another node
	Ahead                  // buffers that only make a read faster; this loan never waits
	purposes
)

// isOptional reports whether the borrower can do without the loan.
func (p Purpose) isOptional() bool { return p == Ahead }

// fillsSocket reports whether the client may go on sending while the borrower waits.
func (p Purpose) fillsSocket() bool { return p == Message || p == Input }

// Loan is memory that a session requests before it allocates it. For example, a session borrows the size of a large
// message before it reads the message, and repays the loan when it has passed the content on. A Charge is refused when
// memory is short, whereas a loan can wait, so a burst of large messages queues up instead of failing.
//
// One goroutine at a time may call a Loan. It must not be copied after its first use.
type Loan struct {
	Account *Account
	Purpose Purpose
	// Cost is how many bytes are borrowed for each byte that is held; 0 means 1. The excess is room for later copies.
	Cost int64

	bytes atomic.Int64 // lender.mu guards changes to bytes, and the fields below
	// overdraft is the part of the loan that exceeds the floor. The field period says when that part was granted: see
	// lender.promised.
	overdraft, period int64
	request           atomic.Pointer[request] // nil unless it is in the queue
}

// request is the state of a loan that waits.
type request struct {
	bytes int64
	since time.Time
	done  chan struct{} // closed once the loan is granted, or err is set
	err   error
}

// Bytes returns the size of the loan.
func (n *Loan) Bytes() int64 { return n.bytes.Load() }

// held returns how much of a loan of the given size is counted for its role.
func (n *Loan) held(bytes int64) int64 {
	if n.Purpose == Message { // a message is counted by a Charge instead
		return 0
	}
	return bytes / max(1, n.Cost)
}

func (n *Loan) lender() *lender { return n.Account.role.node.lender }

// Try raises the loan to the given size if that is possible without waiting, and reports whether it has done so.
func (n *Loan) Try(bytes int64) bool { return bytes <= n.Bytes() || n.lender().try(n, bytes) }

// Await raises the loan to bytes, and waits if necessary. It fails with 53200 if no loan of its role has been granted
// for 30 seconds. If ctx ends, the loan keeps its place in the queue until Repay, because a session that follows a
// stream interrupts its read for each heartbeat.
//
// A session that holds a large entry or row does not wait for another one, or for a workspace, because others may be
// waiting for what it holds. Nor does a session wait for a second workspace.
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

// Confirm must be called before a client fills more of the loan, which may be long after the grant. If the loan is an
// overdraft and the node no longer has room, Confirm repays the loan and waits for it again.
func (n *Loan) Confirm(ctx context.Context, more int64) error {
	if !n.lender().isOverdrawn(n) || n.Account.role.Fits(more) {
		return nil
	}
	bytes := n.Bytes()
	n.Repay()
	return n.Await(ctx, bytes)
}

// Demand is like Try, for a borrower that will wait, or continue without the loan, if the loan is not granted. Demand
// returns an error only if two things hold: the loan is not granted, and the node would be well beyond its limit once
// the sockets of all clients have filled.
func (n *Loan) Demand(bytes int64) error {
	if n.Try(bytes) {
		return nil
	}
	node := n.Account.role.node
	return node.checkOverdraft(node.unfilledSockets())
}

// Check is for a loan that the client can keep indefinitely, and whose borrower cannot wait again. It fails if the
// loan is an overdraft, and the node is now well beyond its limit.
func (n *Loan) Check() error {
	if !n.lender().isOverdrawn(n) {
		return nil
	}
	return n.Account.role.node.checkOverdraft(0)
}

// Repay ends the loan, or its wait for memory. The Loan can be used again afterwards.
func (n *Loan) Repay() {
	if n.request.Load() != nil || n.Bytes() > 0 { // a grant sets bytes before it clears request
		n.lender().repay(n)
	}
}
