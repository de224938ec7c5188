// Package sequencer lets every session on every node append to a shared stream.
//
// A stream has one writer, and a shared stream is no exception: one member holds its claim on behalf of all sessions.
// That is the stream's sequencer. It puts the requests of all nodes into one order, assigns and checks versions, and
// appends. It decides before it appends, so the log has only what was accepted.
//
//	any node                                  the member with the claim
//
//	Session ─┐                                      ┌─► versions ─► keys
//	Session ─┼─► sender ═══ pipe ═══► inlet ─┬─► sequencer ─► engine.Claim
//	Session ─┘      ▲                 inlet ─┘                     │
//	                └═══════════ answers ◄═══════ flight ◄─────────┘
//
// The rules, which docs/internals/sequencer.md explains:
//
//	S1  A decision sees the log up to the claim's tail, and the appends in flight. Its answer leaves when all of that
//	    is committed.
//	S2  A node has one pipe to a stream at a time. The sequencer takes a prefix of each session's requests in a pipe, and
//	    ends a node's older pipe before it serves a newer one.
//	S3  A request that may have been taken is never sent again. Without an answer its outcome is unknown.
//	S4  A pipe that ends cleanly has answered every request that was taken. The others go into the next pipe.
//	S5  The sequencer checks that the request's name still means the stream.
//	S6  It decides only with a valid lease. After a gap it renews the lease, and then looks the stream up afresh.
//	S7  After a request has failed, no request of its session that was made before Resume enters a pipe.
//	S8  The sequencer takes no request long after its timeout, which does not run out during a transfer.
//	S9  Once a Writer has settled its name, no sequencer appends a request of another Writer with that name.
//	S10 The sequencer refuses the rows of a statement that began after a change of columns, and has missed it.
//	S11 A request that needs the archive is set aside, with the later ones of its session and of its keys. It is not
//	    taken until it resumes, and passes S5 to S10 again.
//	S12 A version that an abandoned entry may have is issued only on demand, and the result says so.
//	S13 A dry run whose keys have no entry in flight sees only what is committed, so its answer may leave at once.
//
// Start at Session.Append, then follow a request:
//
//	service.go    Service: the senders and sequencers of one node
//	session.go    what a caller sees
//	sender.go     the requests of one node for one stream, their timeouts and their limit in bytes
//	route.go      how a sender finds the sequencer, and notices that it is gone
//	pipe.go       the sender's end of a pipe
//	remote.go     pipes between nodes; wire.go has their bytes
//	detour.go     pipes through a third node, around a broken link
//	pace.go       how they share a slow link; transfer.go keeps their requests from timing out on it
//	inlet.go      the sequencer's end of a pipe
//	sequencer.go  takes batches, decides, appends
//	lease.go      its claim, from the start to the handover
//	expiry.go     deadlines, and AwaitDecided
//	writer.go     names of writers, and their fences
//	columns.go    rows that were made with outdated columns
//	flight.go     answers in order; early.go lets some dry runs overtake
//	versions.go   the decision about versions; cache.go and lookup.go know each key's latest
//	lost.go       the versions of keys with abandoned entries
//	aside.go      requests that wait for the archive; fetch.go reads it, and sender_aside.go expects their answers
//	dispatcher.go the same pipes and claim for the log of a consumer with workers, which another package decides
//
// docs/concepts.md explains the terms.
package sequencer
