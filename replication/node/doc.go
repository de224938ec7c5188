// Package node runs the state machines of package replication on one node, and does what their outputs ask for. It
// supplies the clock and the goroutines that the machines lack. Of the protocol, it knows only which message is for
// which machine.
//
// Streams are spread over shards. At any time, one goroutine is the owner of a shard. Usually that is the shard's own
// goroutine. While that one sleeps, a goroutine that brings a single message may act as the owner. Only the owner
// steps the shard's machines, which are the replicas, and the writers of the claims made on this node.
//
// The owner works in rounds (round.go): it takes everything that has arrived, steps the machines, and dispatches
// their outputs. It never waits for a disk, a network or a caller.
//
// # The life of an append
//
// A session on node A appends to a stream with replicas on A, B and C:
//
//	caller       owner on A                    disk goroutines of A      owner on B (C alike)
//	  │             │                                 │                        │
//	1 Append ──────►│ inbox                           │                        │
//	  │           2 │ Propose to the writer,          │                        │
//	  │             │ with all that came meanwhile;   │                        │
//	  │             │ Tick: one Append message a peer │                        │
//	  │           3 ├──────────────── Transport, Deliver ─────────────────────►│ inbox
//	  │             │ and to its own replica at once: │                        │ 4 replica: Write
//	  │             │ Write ────────────────────────► │ 5 Storage.Apply        │   to B's disk, …
//	  │             │                                 │ 6 Pending.Wait         │
//	  │             │ inbox ◄──────────────── Synced ─┤                        │   … Synced
//	  │           7 │ replica: Appended to the writer │                        │
//	  │             │ inbox ◄─────────── Deliver, Transport ───────────────────┤ 7 Appended
//	  │           8 │ writer: a majority has it, Reply│                        │
//	9 done(Reply) ◄─┤ at the end of the round         │                        │
//
// In 2, a thousand appends that arrived since the last round become one message to each
// peer, and in 4 one Write. Before a round the owner lets other goroutines run, as long
// as that is cheap, so that more appends arrive (batching.go). While many sessions append, new appends wait in step 1
// until the last append in flight has passed step 8, or only step 6 if the majority is far away. They also wait for
// those sessions that append again as soon as they get their answer in step 9 (pacing.go). In 5 one goroutine applies
// the writes of all shards as one batch. In 6 it waits until the batch is durable, while another one may apply the
// next. The slower the disk, the larger the batches; no write waits in 5 to make a batch larger. In 8 all appends that
// a majority has reached are answered together.
//
// A few reader goroutines do the reads that machines ask for. Reads for back-fill have a goroutine of their own. It
// pauses while writes on this node are slow, because appends need the processors and the disk more. Readers of
// streams never involve the owner. The owner publishes how much of a log the replica has (Progress), and readers get
// the entries from the storage.
//
// # Queues
//
// Each queue has a bound, and a rule for when it is full:
//
//	appends in flight           Limits.WindowBytes a node              Append returns ErrFull, and the caller waits
//	kept for replicas behind    Limits.KeepBytes a node                the oldest entries are dropped, and the replicas get a gap
//	inbox: messages             Limits.Messages, .MessageBytes a shard the message is lost
//	inbox: the rest             work that is under way elsewhere       always fits
//	disk: writes                Limits.DiskBytes a node                messages with entries are lost on arrival
//	disk: space                 spaceBudget                            the replica ignores entries until there is room
//	disk: batches               Limits.Batches a node                  the next batch grows
//	reads                       reads that machines wait for           always fits
//	transport                   its own                                the message is lost
//
// The protocol expects lost messages: the sender asks again.
//
// # The end
//
// An error of the storage is final, and so is a broken invariant. The owners stop,
// nothing is acknowledged any more, and all waiting callers are told that the outcome is
// unknown. Close ends the node in the same way, without an error. In both cases, an
// append that no machine has seen is surely not applied.
//
// # The cost of an append
//
// The latency of a lone append depends mostly on how many threads have to be woken, and each handover between
// goroutines can wake one. Avoid adding handovers to the path above. On an idle node, the goroutine that reads a link
// also does steps 4 and 8, and one disk goroutine does steps 5 to 7.
//
// All replicas get an append at once. Sending the third replica its entries later, in larger batches, would save work
// but leave fewer copies.
//
// To test it: go test ./replication/node
package node
