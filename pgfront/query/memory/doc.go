// Package memory is the account of a node's memory for its sessions.
//
//	Limit ── Role ── Account ──┬─ Charge   what a client has made the session keep: cursors, uncommitted rows
//	(node)           (session) ├─ Ledger   the operators of a statement, each with a Budget
//	                           ├─ Loan     large messages, entries and rows, reading ahead, and the Workspace of a statement
//	                           ├─ Spare    plans, which can be made again
//	                           └─ the buffers of its socket
//
// The balance is measured: the heap, the stacks and the sockets. What the accounts count is an estimate of who has
// taken it. When the balance is used up:
//
//  1. All spares are dropped.
//  2. A Charge or a Budget is refused, so its statement spills or fails with 53200.
//  3. A Loan waits, unless it is within the floor of its purpose. Reading ahead is left out.
//  4. The server ends readers whose clients do not read: see Limit.Excess.
//
// Small appends, renewals and short reads ask for nothing, and so never wait.
package memory
