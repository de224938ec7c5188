// Package recovery resumes streams that have permanently lost a majority of their members. An operator always starts a
// recovery, because it may lose acknowledged entries: ALTER STREAM … RECOVER FROM for one stream, or walle recover
// (cmd/walle/recovery) for the catalog and with it all streams. docs/concepts.md explains the terms.
//
//	walle recover                                  RECOVER FROM
//	      │ every remaining node searches its disk and   │
//	      │ the archive for streams that the catalog     │
//	      │ has lost (search.go)                         │
//	      ▼                                              ▼
//	Recovering    Each node freezes its copy. The stream can be neither read nor claimed.
//	      │  recovery.go    waits for all nodes that may have entries, compares their copies, and makes the best
//	      ▼                 ones the members. state.Snapshot.Resume decides.
//	Backfilling   Reads work again. Package mover completes the members, and then adds new ones.
//	      │  lease_wait.go  Claims wait until any lease that the lost members may have granted has expired.
//	      ▼
//	  claims work
//
// Every node runs a Recoverer. The copies are frozen, so all nodes get the same answers, and only the first decision
// counts. A stream never resumes without a node that it waits for, unless an operator drops that node.
//
// docs/internals/catalog.md gives the reasons.
//
// To test it: go test ./control/recovery
package recovery
