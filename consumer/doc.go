// Package consumer keeps the positions of a stream's readers.
//
// Each consumer has a log of its own, which is a child stream in the catalog. To read, a program claims that log as it
// would claim any stream, and each acknowledgement is an entry in it. So leases, fencing, placement and repair are
// those of streams. The package reads no entries of the stream itself, checks no rights, and has no goroutines between
// calls.
//
//	service.go   Service creates and restarts consumers, and tells where they stand
//	reader.go    Reader is the holder of a claim, and acknowledges                       start here
//	delivery.go  Delivery keeps a reader with queries of its own from passing over a trim
//	hold.go      which entries a trim has to keep
//	lost.go      which consumers a trim has made lost
//
// These rules hold, and server/sim checks them:
//
//   - A position is never beyond the commit of the stream.
//   - It falls only by a restart, or by a recovery of the stream or of the log.
//   - No entry is skipped: after a recovery of the stream, no position is beyond an id that was issued again.
//   - A consumer that may have lost a restart is not read until it is restarted again.
//   - An acknowledgement that is fenced has no effect.
//
// How a position follows from the log and the catalog is in catalog/position.go, because retention needs that too.
// docs/internals/consumers.md gives the reasons.
//
// A consumer's position is the last entry that it has acknowledged. A consumer is lost when an entry that it still
// needs has been trimmed. docs/concepts.md explains the other terms.
//
// To test it: go test ./sqltests ./server/sim
package consumer
