// Package catalog owns what a cluster knows about itself: its nodes, its streams with their names, options and
// members, its roles and rights, and the names of other clusters. It also carries out what follows from that on each
// node, such as hosting and moving replicas. It uses package engine like any other client.
//
// The catalog is the fold of the system stream, whose entries are changes. Every node follows that stream, and keeps
// the fold as an immutable Snapshot:
//
//	statement.go   CreateStream and the like check a request, and make a change      start here
//	change.go      the kinds of changes, and their encoding
//	writer.go      appends the change, or sends it to the node that writes the system stream
//	follow.go      on every node: reads the entry, and saves the fold
//	fold.go        applies it, or refuses it in the same way on every node
//	snapshot.go    the result, which any goroutine may read; fresh.go gets one that is up to date
//
// A change is judged when it is folded, not when it is proposed, so two nodes may propose at the same time. A new kind
// of change needs a type in change.go, a case in fold.go, a place in the saved fold (saved.go), and a cluster version
// from which it may be written (version.go).
//
// The other files work in the background, from the latest Snapshot:
//
//	host.go                       hosts the replicas of which this node is a member
//	members.go, mover.go          change the members of a stream; handover.go ends the change
//	request.go                    remembers what a statement has asked for, until it is complete
//	planner.go, plan.go           start such changes to drain, repair and balance; topology.go chooses the nodes
//	recover*.go, gather.go        resume a stream, or the catalog, that has lost a majority; search.go finds lost streams
//	retention.go, trim.go         trim streams, and the system stream; hold.go waits for consumers
//	announce.go, neighbour.go     announce this node, and find the nodes of other clusters
//
// The log of a consumer is a stream too: consumer.go and position.go have what package consumer needs of the catalog.
//
// Package catalog/rights decides what roles may do, and server/sim runs whole nodes in simulated time.
// docs/internals/catalog.md gives the reasons.
package catalog
