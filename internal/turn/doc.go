// Package turn keeps long statements from delaying appends.
//
// Go schedules an SQL join and the renewal of a lease as equals, so each running query would add a time slice of 10 ms
// to every step of an append. Therefore a statement may compute freely only for a moment, which is called its grace.
// After that, it may continue only while it holds a turn. A turn is the right to use a processor for a few
// milliseconds, and a node has only a few turns:
//
//	role a   s1 s2 s3 ─┐                 ┌─ turn ─ processor
//	role b   s4 ───────┼─ equal time ────┼─ turn ─ processor
//	role c   s5 s6 ────┘                 └─ turn ─ processor
//	appends, renewals, short statements ────────── processor
//
// The rules:
//
//  1. While the log is in use, one processor in four, and at least one, is left without turns. With a single
//     processor, or a CPU quota below that, there are pauses (gaps) between turns instead. Otherwise statements could
//     use up the quota, and the kernel would stop the whole process.
//  2. Roles share time: the next turn goes to the role that has computed least. Within a role, every other turn goes to
//     a statement that has had none yet, so a query of 5 ms does not wait behind hundreds of scans.
//  3. A turn expires by itself. A statement that blocks, or forgets its turn, holds up no other.
//  4. A worker of a parallel scan gets only a turn that no statement wants, and never waits for one.
//
// A session's Taker travels in the context of its statements. Code that may compute at length calls Step, and must
// not hold a lock that an append needs. Code that is about to wait calls Pause or Rest. All of them do nothing if
// the context has no Taker, as in the work that a node does for its log.
//
// To test it: go test ./internal/turn
package turn
