// Package memory is the account of a node's memory for its sessions.
//
//	Limit ── Role ── Account ──┬─ Charge   what a client has made the session keep: cursors, uncommitted rows
//	(node)           (session) ├─ Ledger   the operators of a statement, each with a Budget
//	                           ├─ Loan     large messages, entries and rows, reading ahead, and the Workspace of a statement
//	                           ├─ Spare    plans, which can be made again
//	                           └─ the buffers of its socket
//
// The balance is measured: the heap, the stacks and the sockets. What the accounts count is an estimate of who has
// taken it. As the account fills, the node does what harms least first:
//
//  1. It saves. From one half on, scans do not read ahead, operators spill before work_mem (Budget.Fits), and so do idle
//     cursors (idle.go) and open COPYs. Spares are dropped before anything is refused.
//  2. It admits less. A Loan waits, unless it is within the floor of its purpose, and a Charge or a Budget is refused.
//     That begins at three quarters for a role that keeps much, and at the limit for the others.
//  3. It ends readers whose clients do not read, if they are the cause: see Limit.Excess.
//
// levels.go has the thresholds. Small appends, renewals and short reads ask for nothing, and so never wait.
package memory
