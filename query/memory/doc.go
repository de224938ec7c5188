// Package memory accounts for the memory that the sessions of a node use.
//
//	Limit ── Role ── Account ──┬─ Charge   what a client has made the session keep: cursors, uncommitted rows
//	(node)           (session) ├─ Ledger   the operators of a statement, each with a Budget
//	                           ├─ Loan     large messages, entries and rows, reading ahead, and the Workspace of a statement
//	                           ├─ Spare    plans, which can be made again
//	                           └─ the buffers of its socket
//
// The balance is the node's measured memory: the heap, the stacks and the sockets. The accounts only estimate how much
// of it each session has taken. A Loan is memory that is requested before it is allocated, so the borrower can wait for
// it. Each purpose of a loan has a floor, an amount that is lent even if the node is full. An overdraft is a loan
// beyond the floor. The headroom is extra room above the limit, for values that are being built.
//
// As the balance rises, the node takes the least harmful measure first.
//
// First, it saves memory. From half of the limit on, scans do not read ahead, and operators spill before they reach
// work_mem (Budget.Fits). Idle cursors (idle.go) and open COPYs spill too. Spares are dropped before anything is
// refused.
//
// Second, it admits less. A Loan waits unless it fits into its floor, and a Charge or a Budget is refused. This begins
// at three quarters of the limit for a role that keeps much, and at the limit for other roles.
//
// Third, it ends sessions whose clients have stopped reading, if those are the cause: see Limit.Excess.
//
// levels.go has the thresholds. Small appends, renewals and short reads request no memory, and so never wait.
//
// To test it: go test ./query/memory
package memory
