// Package scrub checks that the committed entries on this node can still be read, and are what was appended. It repairs
// nothing: it reports damage to the replica, which treats those entries as a gap and fetches them from other members.
// docs/concepts.md explains the terms.
//
// There are three occasions for a check. All use a walk, which compares each entry with its checksum and the chain:
//
//	Scrubber                   all replicas, slowly and again and again              scrubber.go
//	Verifier.Verify            one replica, for an operator                          check.go
//	Verifier.MembersVerified   the members of a stream, before a copy is deleted     members.go
//
// The store's cache can hide damage until the node restarts, so any check that declares a replica intact also reads the
// files (reread.go).
//
// Start with walk.go. Callers use the fields Scrubber and Verifier of engine.Engine, and the tests are in that package.
//
// To test it: go test ./engine
package scrub
