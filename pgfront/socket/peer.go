package socket

import (
	"net"
	"time"
)

// Peer is what the operating system knows about the other end of a connection.
type Peer struct {
	Closed  bool          // the peer's FIN or reset has arrived
	Quiet   time.Duration // the time since the peer's last data arrived
	Unread  uint64        // how many of the peer's bytes wait in the kernel to be read
	Blocked bool          // the peer has acknowledged everything sent so far, and has no room for the rest

	Retransmitting bool // the peer is late in acknowledging data that this end has sent

	// The bytes received from the peer so far, and the bytes that the peer has acknowledged.
	Received, Acknowledged uint64
}

// Peer asks the operating system about the other end of the connection. ok is false if the system gives no information.
func (c *Conn) Peer() (p Peer, ok bool) {
	tcp, ok := c.Conn.(*net.TCPConn)
	if !ok {
		return p, false
	}
	return peerOf(tcp)
}
