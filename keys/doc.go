// Package keys finds the entries of a stream by the value of its key column, or of any other index.
//
// Each member follows the committed entries of its replica into an index: a chain of immutable files (package segment),
// apart from the store. The index only saves time. For the entries that the index covers, a look-up takes candidates
// from it, reads them from the log, and compares their keys. The newest entries are in no segment yet. Look-ups cache
// the values of those entries in memory, and scan them only if the cache cannot be used:
//
//	entries    first ........................................................ commit
//	segments   |-------------------------|----------|---|--|
//	look-up    <-------------- candidates ----------------> <--- newest --->
//
// A candidate is an entry that may have the wanted value. An index may yield too many candidates, but never too few.
//
// Two checks make sure that the index hides no entry:
//
//   - Each block of a file has a checksum. A damaged segment is discarded with all after it, and built again.
//   - A segment has the chain of its last entry: a checksum of the whole log up to there. A look-up compares it with
//     the replica, once for each replica. So the index need not know about recoveries, restores or replaced replicas.
//
// A node without a replica, or whose index is far behind, has a member do the look-up.
//
// The key is a stream's first index. The other indexes get their values from a function (definition.go), and are read
// with a Filter, which can combine several indexes (filter*.go). A look-up with a Filter returns all candidates, and
// its caller compares their values.
//
//	index.go    Index; builder.go has which streams it keeps
//	stream.go   the segments of one index of one stream
//	build.go    how the segments follow the replica, and are merged
//	evicted.go  segments of entries that are only in the archive; copy.go takes them from another member
//	further.go  the further keys of a table, which are its additional unique keys
//	search.go   candidates
//	newest.go   the values of entries that wait for their segment
//	scanner.go  a look-up; estimate.go tells the planner how many candidates it would have
//	reach.go    how far the first values of a sorted index reach
//	follow.go   the new entries of a look-up, which package fanout finds for all followers at once
//	archived.go the archived candidates of a look-up
//	lost.go     abandoned entries
//	purge.go    removes what a segment has of trimmed entries
//	import.go   segments of a stream that is restored into the archive
//	version.go  where a version of a key is
//	member.go   a look-up on another node
//
// docs/concepts.md explains the terms.
//
// To test it: go test ./keys/...
package keys
