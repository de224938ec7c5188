// Package engine offers the streams of a cluster by StreamID, as plain requests and results: claim, append, read,
// trim, host, delete. It knows neither stream names (package catalog) nor SQL (package pgfront). Of the protocol, it
// knows only what replication/node reports.
//
// A stream is identified by its id and its configuration, which the caller takes from the catalog. The engine keeps no
// directory of streams, but it remembers the newest configuration of those whose members have changed.
//
// # Words
//
// Package replication defines the words of the protocol, and docs/concepts.md those that users see. This package adds
// the following.
//
// The bounds of a stream are its first and its last committed entry. A question is a request to the members for their
// state, which a read sends to find the bounds. A follower is a read that waits for new entries.
//
// A recovery continues a stream after a majority of its members was lost for good. The survivors are the replicas
// that it continues from. A recovery may lose entries, and their ids are then used again. A replica that the recovery
// has left out is void.
//
// A copy is a stream's log on this node, whether or not it is a running replica. A copy that is set aside takes no
// part in its stream.
//
// To evict entries is to delete them from the members while the archive keeps them. Hidden entries are trimmed, but
// not erased yet, so that reads under way can finish.
//
// # Types
//
//	Engine    one for each node; start reading here
//	Replicas  hosts, sets aside and deletes the node's replicas
//	Claim     the right to append: predicted entry ids, back-pressure
//	Scanner   committed entries, from this node's replica or from another member's
//	Pin       a stream as a reader has found it; Engine.Pins makes one
//	Error     the only error type, compared by Kind
//
// # Files
//
//	claim.go, takeover.go        claiming and appending
//	reserve.go                   keeping writers away during a DROP or RENAME
//	ends.go, ends_*.go           where a stream ends, for a statement
//	bounds.go, bounds_cache.go   what this node has recently heard of that, and the search after a failure
//	read.go, page.go             reading; since.go searches by time
//	pin*.go, read_pinned.go      reading across trims, and failing across recoveries
//	tiers.go, read_archive.go    the part of a stream that is in the archive
//	trim.go, retain.go           trimming, and Limits: what a limit of age or size keeps
//	host.go, membership.go       starting and stopping replicas as the members change
//	aside.go, gate.go            copies that take no part in their stream, and the only place that deletes one
//	peer_call.go                 calls and scans between nodes; internal/rpc explains calls
//	outcome.go                   the only place that turns errors of lower layers into a Kind
//
// # Packages below
//
// None of these packages imports engine, except cut and enginetest.
//
//	store        the disk
//	packcache    keeps the packs from which a Picker often takes single entries
//	question     asks the members where a stream ends, for many readers at once
//	grace        keeps trimmed entries for the statements that are reading them
//	cut          makes the pins of several streams show one time
//	clock        the time of day on which a majority of the nodes agrees
//	status       the state of replicas, writers and disks: Engine.Status
//	scrub        checks of stored entries: Engine.Scrubber and Engine.Verifier
//	upkeep       orders the changes of each replica, so that a hung disk holds up no caller: Engine.Upkeep
//	restore      writes a log from a backup: Replicas.Import
//	enginetest   a cluster of engines for tests
//
// To test it: go test ./engine
package engine
