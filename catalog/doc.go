// Package catalog keeps one node's copy of what a cluster knows about itself, and lets the node change it: the nodes,
// the streams with their names, options and members, the roles, and the names of other clusters. docs/concepts.md
// explains these words.
//
// The catalog is a replicated state machine. Its log is the system stream, and each entry of that stream is a change,
// such as the creation of a stream. Every node applies the changes in order. The resulting state is called the fold,
// and a snapshot is an immutable view of the fold at one entry. Package catalog/state defines the changes and the
// fold. This package connects them to the engine:
//
//	statement.go   Statements checks a request, and makes a change                   start here
//	draft.go       Draft collects the changes of a transaction instead, and commits them as one
//	preparation.go Preparations writes the entries that precede such a commit, and abandons the commits of failed nodes
//	version.go     Versions says whether all nodes support a change
//	writer.go      Propose appends the change, or sends it to the node that writes the system stream (call.go)
//	follow.go      on every node: applies each entry, and publishes an immutable Snapshot
//	host.go        creates and freezes this node's replicas as the fold says
//	fresh.go       gets a Snapshot that is up to date
//	names.go       asks the members of an independent stream instead; pending.go completes the changes of such a stream
//	saver.go       saves the fold, so that trim.go can trim the system stream; install.go fetches a saved fold
//
// Work that takes many steps, such as moving a replica, is done by the jobs of package control. They read snapshots,
// call Propose, and use these parts of a Catalog:
//
//	queue.go       the streams that need a job's attention
//	presence.go    which nodes are absent, and since when
//	copies.go      the copies of streams that nodes keep although they no longer count
//	lease_wait.go  how long claims wait after a recovery; undone.go has the catalog from before the recovery
//
// The log of a consumer is a stream too: consumer.go and position.go have what package consumer needs of the catalog.
//
// Package catalog/rights decides what roles may do, and server/sim runs whole nodes in simulated time.
// docs/internals/catalog.md gives the reasons.
//
// To test it: go test ./catalog/...
package catalog
