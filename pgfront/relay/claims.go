package relay

import (
	"bytes"
	"encoding/binary"
	"io"
	"time"
)

// A node closes the connection of a client whose machine never acknowledges the answer to its CLAIM. Otherwise the
// node would keep renewing the claim of a dead client. For a relayed client, the acknowledgement comes from the
// relay, so the node cannot tell. The relay therefore recognizes that answer, and applies the same check to its own
// connection with the client.

// claimReceiptTimeout is how long the acknowledgement may take. A relay does not know the lease, so it uses the time
// that a node allows for the default lease.
const claimReceiptTimeout = 5 * time.Second

// claimTag begins the command tags of CLAIM STREAM and CLAIM CONSUMER.
const claimTag = "CLAIM "

const headerBytes = 5 // the size of a message's header, which holds its kind and its length

// claimSpotter forwards a node's messages, which it may get in pieces of any size. It calls the function in the field
// spotted just before it writes the command tag of a CLAIM.
type claimSpotter struct {
	to      io.Writer
	spotted func()

	head []byte // the start of the current message, until enough of it is known
	skip int    // how many bytes of the message remain after its start is known
}

func (s *claimSpotter) Write(piece []byte) (int, error) {
	for rest := piece; len(rest) > 0; {
		rest = rest[s.scan(rest):]
	}
	return s.to.Write(piece)
}

// scan consumes some bytes of the current message, and returns how many.
func (s *claimSpotter) scan(data []byte) (n int) {
	if s.skip > 0 {
		n = min(s.skip, len(data))
		s.skip -= n
		return n
	}
	n = min(s.headBytes()-len(s.head), len(data))
	s.head = append(s.head, data[:n]...)
	if len(s.head) == s.headBytes() {
		if bytes.Equal(s.head[headerBytes:], []byte(claimTag)) {
			s.spotted()
		}
		s.skip, s.head = s.messageBytes()-len(s.head), s.head[:0]
	}
	return n
}

// headBytes returns how much of the current message is needed: its header, and the beginning of a command tag.
func (s *claimSpotter) headBytes() int {
	if len(s.head) < headerBytes || s.head[0] != 'C' {
		return headerBytes
	}
	return min(headerBytes+len(claimTag), s.messageBytes())
}

func (s *claimSpotter) messageBytes() int {
	return max(headerBytes, 1+int(binary.BigEndian.Uint32(s.head[1:])))
}
