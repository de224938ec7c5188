// Package engine is one node's interface to the streams of its cluster. Callers use it to claim, append to, read and
// trim any stream, and to create and delete the node's own replicas. The layers above it deal with the names of streams
// (package catalog) and with SQL (package pgfront). The layer below it, replication/node, runs the replication
// protocol.
//
// The engine keeps no list of streams. So a request carries the stream's id and its configuration (the set of its
// members), which the caller takes from the catalog. If the engine has been told of a newer configuration
// (Engine.Configure), it uses the newer one instead.
//
// # Words
//
// Package replication defines the words of the protocol, and docs/concepts.md those that users see. This package adds
// the following.
//
// The bounds of a stream are the ids of its first untrimmed entry and its last committed entry. To find the bounds, a
// read asks the members for their state; that request is a question. A pin is a reader's snapshot of a stream, with
// fixed bounds. A follower is a read that waits for new entries, and has nothing to do with Raft's followers.
//
// A recovery continues a stream after a majority of its members was lost for good. The survivors are the replicas from
// which the stream continues. Any other replica from before the recovery is void: it no longer counts. A recovery may
// lose entries, and new entries then get the same ids.
//
// A copy is any log of a stream that this node stores. A copy is either the running replica, or it is set aside: it
// stays on the disk, but neither votes nor gets new entries. For example, a node sets its replica aside when it stops
// being a member.
//
// To evict entries is to delete them from the members while the archive keeps them. Hidden entries are trimmed entries
// that a node keeps on its disk for a while, so that running reads can finish.
//
// # Types
//
//	Engine    one for each node; start reading here
//	Replicas  hosts, sets aside and deletes the node's replicas
//	Claim     the right to append; it predicts the ids of new entries, and applies back-pressure
//	Scanner   iterates over committed entries, from this node's replica, another member or the archive
//	Pin       a reader's snapshot of a stream; Engine.Pins makes them
//	Error     the only error type, compared by Kind
//
// # Files
//
//	claim.go, takeover.go        claiming and appending
//	reserve.go                   keeping writers away during a DROP or RENAME
//	ends.go, ends_*.go           finding a stream's bounds for a statement, at the consistency that it wants
//	bounds.go, bounds_cache.go   the bounds that this node has cached, and finding the commit after a writer has died
//	read.go, page.go             reading; since.go searches by time
//	pin*.go, read_pinned.go      pins: a pinned read survives a trim, and fails after a recovery
//	tiers.go, read_archive.go    the part of a stream that is in the archive
//	trim.go, retain.go           trimming, and computing which entries a limit of age or size keeps
//	host.go, membership.go       starting and stopping replicas as the members change
//	aside.go, gate.go            copies that are set aside; gate.go is the only place that deletes a copy
//	peer_call.go                 calls and scans between nodes; internal/rpc explains calls
//	outcome.go                   the only place that turns errors of lower layers into a Kind
//
// # Packages below
//
// None of these packages imports engine, except cut and enginetest.
//
//	store        keeps the replicas on the disk, with consecutive entries grouped into packs
//	packcache    caches the packs from which look-ups often read single entries
//	question     asks the members where a stream ends, for many readers at once
//	grace        keeps trimmed entries for the statements that are reading them
//	cut          makes the pins of several streams show the same point in time
//	clock        the time of day on which a majority of the nodes agrees
//	status       the state of replicas, writers and disks: Engine.Status
//	scrub        checks of stored entries: Engine.Scrubber and Engine.Verifier
//	upkeep       orders the changes of each replica, so that a hung disk holds up no caller: Engine.Upkeep
//	restore      writes a log from a backup: Replicas.Import
//	step         measures how long a sync and a round trip between nodes take: Engine.Steps
//	api          the error type and the plain values that catalog/state shares with the engine
//	enginetest   a cluster of engines for tests
//
// To test it: go test ./engine
package engine
