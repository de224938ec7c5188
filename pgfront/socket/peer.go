package socket

import (
	"net"
	"time"
)

// Peer is what the system knows of the other end of a connection.
type Peer struct {
	Closed  bool          // its FIN or its reset has arrived
	Quiet   time.Duration // since its last data arrived
	Unread  uint64        // bytes of its data that the system holds
	Blocked bool          // it has acknowledged all that it was sent, and has no room for the rest

	Retransmitting bool // the acknowledgement of something that it was sent is overdue

	Received, Acknowledged uint64 // bytes from it and to it, so far
}

// Peer asks the system about the other end; ok is false if the system does not tell.
func (c *Conn) Peer() (p Peer, ok bool) {
	tcp, ok := c.Conn.(*net.TCPConn)
	if !ok {
		return p, false
	}
	return peerOf(tcp)
}
