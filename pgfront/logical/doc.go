// Package logical is the publisher's side of PostgreSQL's logical replication: its commands, its positions, the output
// plugins pgoutput and test_decoding, and the sender. It knows no session, catalog or engine: package pgfront gives it
// entries, and keeps each slot as a consumer.
//
// Each group of entries is a transaction, with an INSERT for each entry. A subscriber stores the position of a
// transaction together with its rows, and asks for that position when it returns, so it applies each entry exactly
// once. (A PostgreSQL subscriber has two kinds of workers: a sync worker fills a new table, and then hands it over to
// the apply worker.) Exactly-once delivery rests on seven rules. If one is broken, rows are lost or doubled, mostly
// without an error:
//
//	R1  A transaction's end position lies after its commit position, and not after the next commit. The two
//	    workers hand a table over at an end position: the sync worker applies the commits before it, and
//	    the apply worker those from it on.                                                     lsn.go
//	R2  A keepalive never names a position beyond what was sent, because the subscriber
//	    takes that position as received.                                                       sender.go
//	R3  A transaction ends with the same entry each time it is sent. The two workers read on
//	    two connections, and an end on one must be an end on the other. A position that is sent
//	    before a transaction's commit confirms none of that transaction's entries.             encoder.go
//	R4  An unconfirmed entry that was trimmed is an error. So is a stream that was dropped,
//	    recreated or recovered, because its ids may mean other entries, and a position
//	    that the slot cannot have sent.                                               slot.go, sync.go
//	R5  A message's position plus its length never confirms a later entry.
//	    Many clients confirm that sum.                                                         sum.go
//	R6  A table is not handed over before it has all that the apply worker has discarded.      handover.go
//	R7  The position of pg_current_wal_lsn() confirms no entry. It may be another stream's.    lsn.go
//
// Start at Sender.Run.
//
// To test it: go test ./pgfront/logical
package logical
