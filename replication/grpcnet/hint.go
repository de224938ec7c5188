package grpcnet

import (
	"fmt"

	"google.golang.org/grpc/metadata"
)

// A hint is a flag that only saves work: Append.Notice and Appended.Unread. Release 0.3 and earlier ones would refuse a
// frame with a hint. So a node announces in the headers of a stream that it reads them, and other nodes are sent none.

const hintsKey = "walle-hints"

// flagAndHint codes a flag in bit 0 of a byte, and a hint in bit 1.
func flagAndHint(c *coder, flag, hint *bool) {
	var x uint8
	if *flag {
		x |= 1
	}
	if *hint && !c.noHints {
		x |= 2
	}
	octet(c, &x)
	if x > 3 {
		c.Fail(fmt.Errorf("flags are %d", x))
	}
	*flag, *hint = x&1 != 0, x&2 != 0
}

// unhintedStream is a lane's stream to a node that reads no hints.
type unhintedStream struct{ stream }

func (s unhintedStream) SendMsg(m any) error {
	m.(*envelopes).noHints = true
	return s.stream.SendMsg(m)
}

// adapted returns s, which leaves out hints unless the headers md of the other end ask for them.
func adapted(s stream, md metadata.MD) stream {
	if len(md.Get(hintsKey)) == 0 {
		return unhintedStream{s}
	}
	return s
}
