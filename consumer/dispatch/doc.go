// Package dispatch lets sessions on all nodes share the entries of a consumer with readers = 'any'.
//
// One member of the consumer's log, the dispatcher, holds its claim for all of them. Package sequencer elects that
// member, and carries the calls to it. Package queue makes its decisions.
//
//	any node                                        the member with the claim
//
//	Service.Receive ─┬─► calls ═══ pipe ═══► dispatcher ─► queue.Queue ─► one record for each round
//	Service.Settle  ─┘                          │   ▲
//	    lobby ◄═══════════ ring ════════════════┘   └─ source: the keys of the stream's entries
//	    Batch ◄─ the entries, from this node's replica or a member
//
// The dispatcher answers each call at once, and hands out only ids. Workers wait on their own nodes, and read the entries
// there. Every call of a worker can be repeated, so the Service does that through a takeover.
//
//	service.go     what a session calls                              start here
//	lobby.go       the workers of one node that wait
//	batch.go       reads the entries of a delivery
//	receipt.go     receipts, and their text
//	wire.go        calls and replies
//	dispatcher.go  a round of decisions
//	source.go      feeds the queue from the stream; entries.go reads keys, due times and filters
//	searcher.go    finds the next entries of a key, in turns
//	surveyor.go    reads scheduled entries again, in the background
//	trim.go        confirms the trims that affect the queue, in the background
//	control.go     what people do to entries
//	census.go      counts the unfinished entries; roster.go counts the workers
//	backup.go      a queue in a backup
//	journal.go     the consumer's log: records, snapshots, trims, and the fold
//	purge.go       removes the keys and errors of trimmed entries from that log
//	reader.go      RECEIVE and receipts for a consumer with one reader, which needs no dispatcher
//
// A few terms recur. In a round, the dispatcher decides a batch of calls and appends at most one record to the
// consumer's log. To fold the log is to replay its records, which rebuilds the queue. A ring is the dispatcher's
// notification to other nodes that entries are ready. To settle a delivery is to acknowledge, retry, renew, postpone
// or park it. Package queue defines the cursor, Items and their phases.
//
// To test it: go test ./consumer/... ./sqltests ./server/sim
package dispatch
