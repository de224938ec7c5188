// Package grpcnet carries messages between nodes over gRPC. It is the node.Transport of a
// running cluster. It also carries other requests from node to node: scans, forwarded
// statements, and the introductions of nodes that form a cluster. It knows nothing of
// streams, terms or quorums, and repeats nothing: the protocol sends lost messages again.
//
// # Lanes
//
// Two nodes are connected by two lanes. Each lane is one bidirectional gRPC stream on its
// own TCP connection:
//
//	live   everything that an append or a claim waits for
//	bulk   back-fill of gaps; no amount of it delays the live lane
//
// The node with the smaller id dials. If a lane stays down, the other node dials too, since it may have moved to a
// new address. A new stream replaces the previous one, so each lane has only one. Calls, scans and pipes each use a
// further connection, which the calling node dials when it needs it (kept.go). A connected peer can be reached even
// while its host name resolves to a stale address (dial.go). If only a third node is connected to the peer, that node
// supplies the address (referral.go).
//
//	Send -> queue (bounded) -> writer goroutine -> frame -> stream -> reader -> Deliver
//
// While its last frame is on the way, the writer goroutine collects queued messages for the next frame. So under load
// messages share frames, and without load no message waits. Package outflow chooses the messages, and keeps a slow
// link from delaying small ones: large messages travel in pieces (piece.go), and pings confirm what has arrived.
//
// A full queue drops new messages. While a lane is down, its queue drops everything. The protocol decides what a
// returning node needs, and an old backlog would not help.
//
// # Identity
//
// A node that opens a stream begins with a handshake: wire version, cluster, its own
// identity, and the identity that it expects on the other side. The other side refuses the
// stream unless all of this is right, and answers with its own handshake. A node with an
// erased disk has another identity, so it is refused until the catalog knows it. Only
// Hello, for nodes that form a cluster, needs no handshake. The handshake also has the
// address that the node announces, and the other side uses that from then on.
//
// A copy of a data directory has the identity of the original. To detect a copy, the handshake also carries the node's
// lineage, which lists the recent starts of its data directory (package incarnation). It also names the newest start
// that the node has seen of the other side. A node that learns that it is a copy withdraws, which means that it closes
// all its lanes for good: see witness.go.
//
// # Where to start
//
// net.go has the functions for other packages, lane.go the life of one stream, frame.go
// and message.go the bytes.
//
// # Why gRPC
//
// gRPC hands each message from one goroutine to another, and every handover can wake a
// thread. Plain connections, with fewer goroutines on the path of an append, would save at
// most 8% of its CPU time.
//
// To test it: go test ./replication/grpcnet
package grpcnet
