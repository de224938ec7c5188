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
// Each node has one sender for the stream, which collects the requests of the node's sessions. A pipe is an ordered
// connection from a sender to the sequencer, and an inlet is the sequencer's end of a pipe. The sequencer takes a request
// when it decides the request's outcome; a request that was not taken has had no effect. The flight is the queue of
// answers that wait for appends to commit. A dry run is a request that is decided, but appends nothing.
//
// The rules, which docs/internals/sequencer.md explains:
//
//	S1  A decision sees the log up to the claim's tail, and the appends in flight. Its answer leaves when all of that
//	    is committed.
//	S2  A node has one pipe to a stream at a time. The sequencer takes a prefix of each session's requests in a pipe, and
//	    ends a node's older pipe before it serves a newer one.
//	S3  A request that may have been appended is never sent again. Without an answer, only the log can show that it was not.
//	S4  A pipe that ends cleanly has answered every request that was taken. The others go into the next pipe.
//	S5  The sequencer checks that the request's name still means the stream.
//	S6  It decides only with a valid lease. After a gap it renews the lease, and then looks the stream up afresh.
//	S7  After a request has failed, no request of its session that was made before Resume enters a pipe.
//	S8  The sequencer takes no request long after its timeout, which does not run out during a transfer.
//	S9  Once a Writer has settled its name, no sequencer appends a request of another Writer with that name.
//	S10 The sequencer refuses the rows of a statement that began after a change of columns, and has missed it.
//	S11 A request that needs the archive is set aside, with the later ones of its session and of its keys. It is not
//	    taken until it resumes, and passes S5 to S10 and S18 again.
//	S12 A version that an abandoned entry may have is issued only on demand.
//	S13 A dry run whose keys have no entry in flight sees only what is committed, so its answer may leave at once.
//	S14 A table's numbers come from the newest block in the catalog, and only from the process that has reserved it.
//	S15 A request without an answer has succeeded if the log has its group, with a value that was generated for it alone.
//	S16 A request waits for a transaction block that has checked one of its keys, but no decision rests on that.
//	S17 A trim frees a key only when it is durable on a majority.
//	S18 A sequencer that knows newer rights than those which have allowed a request checks the role's privilege again.
//
// # Requests in doubt
//
// When a pipe breaks, or its sequencer loses the claim with appends in flight, the requests without an outcome are in
// doubt. Entries carry no id of their request, so an equal row does not show that a request was appended: it may be
// another session's. The log can show that one was not. The sender holds all other requests back, and sends a barrier into
// its next pipe. That is a request without rows, whose answer names the end of the sequencer's log.
//
//	entries   … 40 │ 41  42  43 │ 44 …
//	               │            └ the answer to the barrier
//	               └ the last commit that the old pipe had told when the request was sent
//
// The request is sent again if the entries in between lack all of its rows, or one that cannot be skipped. That doubles
// no row:
//
//  1. The old sequencer had committed entry 40 before it got the request, so it can only have given it later ids.
//  2. The old pipe never commits an entry after 43. Each pipe tells a term that its claim has won and begun, and the sender
//     accepts a barrier only if the new pipe's term is at least the old one's. A claim begins no term once another has
//     served after it, so the new claim is the same or a later one. The same claim has ended the old pipe before it
//     served the new one (S2), and answers the barrier when all that it has taken is committed (S1). A later claim has
//     fenced the old one, and its tail has every entry of the old claim that will ever be committed (I5). A lease
//     would be no proof: a replaced sequencer whose clock has stopped still answers, with an end that is too early.
//  3. The sender reads each of the entries 41 to 43. If one is trimmed or lost, the outcome stays unknown.
//  4. A sequencer fills in versions, and skips rows as OnConflict allows, but it changes nothing else, and a group is
//     atomic (I7). So if a request has appended anything, each row that was not skipped equals an entry, apart from the
//     version. That is not true of calls to a Dispatcher, whose pipes therefore tell no term.
//  5. All this holds within one history. A recovery can reuse ids, and revive entries that were never committed. So both
//     pipes, the read, and every pipe that carries the request later must agree on the stream's last recovery.
//
// Sending again reorders no row either. The requests go into the new pipe in their order, before all that have waited.
// A request that may have been appended fails as unknown before any request is sent again, which stops the later
// requests of its session (S7). The session's earlier requests stay unknown too: the old sequencer may have refused
// them for a conflict, and a second attempt could append them after the later request. The second sending has the
// deadline, the signature and the columns of the first, so S8 to S10 hold for it.
//
// A request that is NeverRetried, and whose rows are in the log, stops no later one. The later requests are appended
// after these rows, whichever session has appended them, and by step 2 the request in doubt cannot arrive any more.
//
// A request with a Witness has a row that no other session can have made. If exactly one group among those entries
// equals the request, byte for byte but for the versions, and has a term that the old claim can have had, then that
// group gives the request its answer (S15). A drawn number is no witness if it may have been drawn twice because of a
// setval:
//
//  1. Session A draws 7. The counter is set back, and session B draws 7 too. Their rows are equal.
//  2. One of the two requests is appended, and the other is lost with its pipe. It must not succeed on that entry.
//
// One case remains: a client that sends an equal group in such a term, and gives the generated value itself. The same
// applies to a number that was drawn under a catalog which a recovery has since abandoned.
//
// # Files
//
// Start at Session.Append, then follow a request:
//
//	service.go    Service: the senders and sequencers of one node
//	session.go    what a caller sees
//	sender.go     the requests of one node for one stream, their timeouts and their limit in bytes
//	route.go      how a sender finds the sequencer, and notices that it is gone
//	pipe.go       the sender's end of a pipe
//	doubt.go      what becomes of the requests of a broken one; search.go looks for their rows
//	witness.go    which of those rows are certainly their own
//	remote.go     pipes between nodes; wire.go has their bytes
//	detour.go     pipes through a third node, around a broken link; overdue.go waits for the answers that it holds up
//	pace.go       how they share a slow link; transfer.go keeps their requests from timing out on it
//	inlet.go      the sequencer's end of a pipe
//	sequencer.go  takes batches, decides, appends
//	lease.go      its claim, from the start to the handover
//	readers.go    steady reads start one for an idle stream; caretaker.go hands that over, and streak.go counts for both
//	expiry.go     deadlines, and awaitTaken
//	writer.go     names of writers, and their fences
//	authority.go  roles that have lost their privileges
//	columns.go    rows that were made with outdated columns
//	counter.go    the numbers of serial and identity columns; counter_kept.go keeps a block between claims,
//	              and counter_idle.go reads a counter without a claim
//	flight.go     answers in order; early.go lets some dry runs overtake
//	versions.go   the decision about versions and unique keys
//	key.go        one key of the stream; cache.go and lookup.go know the latest entry of each value
//	caches.go     keeps them within their share of memory.go; spares.go has the slices that all streams reuse
//	marks.go      the keys of open transaction blocks
//	trim.go       the keys of trimmed entries
//	lost.go       the versions of keys with abandoned entries
//	aside.go      requests that wait for the archive; fetch.go reads it, and sender_aside.go expects their answers
//	dispatcher.go the same pipes and claim for the log of a consumer with workers, which another package decides
//	gathering.go  its rounds wait for the workers that are about to call again
//
// docs/concepts.md explains the terms.
//
// To test it: go test ./sequencer
package sequencer
