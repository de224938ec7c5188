// Package purge erases from a node's files all data that was trimmed or dropped before a given time. Each node purges
// itself, when VACUUM FULL asks for that or purge_interval has passed, and then notes that time in the catalog.
//
//	the time ─► a fresh catalog ─► the first entry of each stream here, from a majority
//	                                 ├─► consumers' logs are trimmed          consumer/dispatch/purge.go
//	                                 ├─► the store has no entry below it      copies.go
//	                                 ├─► indexes are cut                      keys/purge.go
//	                                 └─► files are overwritten and rewritten  engine/store/purge.go
//
// The rules:
//
//	P1  A purge deletes nothing that a reader or an operator could still get. It waits while trimmed entries are kept for
//	    readers (engine/grace), and leaves copies that are set aside, damaged files and parked entries alone.
//	P2  Whatever may still have deleted bytes is a Hold. A purge with a Hold does all the rest, but notes no time.
//	P3  A node does not trust its own catalog or replicas to know of all drops and trims.
//	P4  A request is answered by a purge that begins after it.
//
// Start at pass.run. purger.go decides when a pass runs, and cluster.go has all nodes run one.
//
// To test it: go test ./control/purge
package purge
