// Package outbox sends a session's messages to its client in order. It owns the writing half of the connection.
//
// Most messages can leave at once. The reply to an append has to wait for the quorum, and so does everything behind it,
// while the session goes on with the next statement:
//
//	session      Queue(a)   Queue(b)   Send(rows)
//	replication                  Resolve(b)   Resolve(a)
//	client                                    a, b and the rows, in one write
//
// While nothing waits, the session's goroutine writes. Otherwise the outbox's goroutine does, and puts all
// replies that are ready into one write. Notices and notifications overtake what waits (Notify, NotifyLatest).
// A session whose client does not read blocks once it reaches its Limits.
//
// The package treats messages as bytes, and knows nothing of statements. Start at Outbox.Queue.
//
// To test it: go test ./pgfront/outbox
package outbox
