// Package remote knows the other clusters, to which a node relays clients (pgfront/relay). docs/concepts.md explains
// the terms.
//
// The catalog has only a cluster's name, some addresses, and its number; statement.go changes them. Each node polls
// each cluster for its current nodes, because one node may reach a cluster that another cannot (remote.go):
//
//	              a node of another cluster answers (ask.go)
//	unidentified ───────────────────────────────────────────▶ reachable ◀──────┐ a node with that
//	number 0      its number is stored in the catalog             │             │ number answers
//	                                                 none answers └─▶ unreachable: the last known nodes stay
//
// Once a cluster has a number, an answer with another number does not count. So the name cannot come to mean a second
// cluster that has taken over the addresses. The nodes of the last answer are saved on disk and asked too, so a cluster
// is still found after all of its machines have been replaced.
//
// To test it: go test ./control/remote
package remote
