// Package sim runs the real machines of package replication in a simulated world. One seed decides every random
// choice. The nodes have clocks that drift, and disks that lose unsynced writes. The network loses, duplicates and
// delays messages, and cuts links. Nodes pause, or crash in the middle of a step, and clients compete for the stream.
// A simulated machine is called a host, and the time between two of its crashes is a life.
//
// A run has two phases. The fault phase lasts a number of machine steps. Then comes healing:
// everything is repaired, and within a limit of simulated time a claim must succeed, appends
// must commit, gaps must close, and all replicas must hold the same log.
//
// The checkers know nothing of how the machines work. They see the answers that clients get,
// the contents of the disks, and the messages:
//
//	ledger.go    a committed entry is never lost, moved or changed; only what a
//	             majority has durably is committed; ids have no holes, groups are
//	             whole, terms and times rise; no log has an entry that was
//	             reported as not applied
//	writes.go    promises are kept; no committed entry is truncated; a write
//	             connects; back-fill brings the original entries
//	messages.go  nothing is answered before it is durable; answers are true
//	lease.go     no writer trusts its lease while a later writer serves
//	reigns.go    every majority, and every later claim, lists each recent complete claim with its entries
//	session.go   every proposal gets exactly one reply, within its deadline
//	traffic.go   where bytes take time (bandwidth.go), few are sent beyond those needed
//	heal.go      progress, and equal logs in the end
//	minority.go  the same while a minority stays broken
//	elections.go with Options.Leaders, in place of both phases: on slow nodes, leaders stay, come and go
//	quiet.go     a member that has missed a claim of a quiet stream catches up in time
//
// The package uses no goroutine, no map order and no real clock, so the same seed always gives
// the same run. Start reading at run.go.
//
// To test it: go test ./replication/sim
package sim
