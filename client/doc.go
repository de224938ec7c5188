// Package client elects leaders, replicates state, and publishes and consumes events with a WALLE cluster. It
// needs no C compiler.
//
// A stream is a log with one writer at a time. The package has four verbs for that:
//
//   - [Client.Campaign] waits until this program is the writer, which makes it the leader. The [Claim] renews itself,
//     moves to another node if its node fails, and appends.
//   - [Client.Follow] yields the entries of a stream, in order, as they are committed.
//   - [Client.Observe] reports who leads.
//   - [Client.Replicate] combines the three: it keeps a state machine on all instances of a service.
//     [Client.ReplicatePartitions] does so for thousands of streams, and spreads their leaders.
//
// Four more need no leader:
//
//   - [Client.Publish] appends to a shared stream, which has any number of writers.
//   - [Client.Consume] hands a stream's entries to a function, and keeps its position in the cluster.
//   - [Client.Work] shares a stream's entries among many handlers and programs, and retries those that fail.
//     A [Queue] pauses, limits and cancels that work.
//   - [Client.Define] creates or alters the streams and consumers that a program needs.
//
// Every call moves on to another node when one dies, hangs or has no majority, and keeps trying until its context
// ends. An error that no other node would cure, such as a missing stream or privilege, wraps a *pgconn.PgError.
//
// An append has three outcomes. Without an error it is on disk at a majority of the replicas. With [ErrUnknown] it
// may or may not be in the stream. With any other error it is not, and never will be.
//
// All methods are safe for concurrent use. Package clienttest starts a cluster for your tests.
//
// To test it: go test ./client/...
package client
