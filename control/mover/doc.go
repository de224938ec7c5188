// Package mover changes the members of streams while they stay in use. The Planner decides which replicas should move,
// and the Mover carries out every move, including those that statements start. docs/concepts.md explains the terms.
//
// # Draining a node
//
// ALTER NODE n3 DRAIN only marks the node in the catalog. Each stream on it then goes through these phases
// (state.Desc.Phase). Every arrow is one change of the catalog, and the file beside it proposes that change:
//
//	Stable       members n1 n2 n3
//	   │  planner.go   picks n4 to replace n3, for a few streams at a time
//	   ▼
//	Moving       members n1 n2 n4, old members n1 n2 n3. An append needs a majority of both. n4 copies the entries.
//	   │  mover.go     waits until a term has begun in this configuration and n4 has a full copy
//	   ▼
//	Backfilling  members n1 n2 n4. n3 sets its replica aside, where the members can still fetch entries.
//	   │  backfill.go  waits until every member has every entry and has verified it
//	   ▼
//	Stable       members n1 n2 n4. n3 deletes its copy after it has asked the members itself (backfill.go).
//
// The node is drained once no stream has it as a member or needs its copy. The system stream and the logs of consumers
// move in the same way. A node that is dropped, or absent for long, is replaced like a drained one.
//
// The writer keeps its claim throughout. A term has only one configuration, so the writer's node moves the writer to a
// new term at each of the first two arrows (writer.go). On a stream without a writer, the Mover claims and releases to
// start that term.
//
// # When nodes fail
//
// If too few new members answer, the Mover reverts the move, so that appends do not wait for them. The Planner tries
// again later. If an old member is down, the move ends without it. If a new member is down but a majority answers, the
// move may end too, and the stream stays in Backfilling with the former copy until that member is complete or replaced.
//
// If a new member runs short of room, its node pauses the copy, and the Planner takes the move back.
//
// Only the node that writes the catalog proposes plans, so that no disk space is allocated twice. While the catalog
// has no writer, another node plans, and its first change elects a writer. Every node with a replica, a copy or the
// claim runs the Mover on the stream, and these nodes take turns to propose, so a move does not depend on any one of
// them.
//
// The choice of nodes is pure, and is in catalog/state (plan.go); catalog.Survey collects the sizes that it weighs.
// docs/internals/membership.md explains why no entry is lost.
//
// To test it: go test ./control/mover
package mover
