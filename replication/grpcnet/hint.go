package grpcnet

import (
	"fmt"

	"google.golang.org/grpc/metadata"
)

// A hint is a flag that only saves work: Append.Notice and Appended.Unread. Release 0.3 and earlier ones would refuse a
// frame with a hint. So a node announces in the headers of a stream that it reads them, and other nodes are sent none.
//
// The same goes for what Probe and Status say about the line of waiting claims, which release 0.4 would refuse.

const (
	hintsKey = "walle-hints"
	linesKey = "walle-lines"
)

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

// withoutLine returns the kind that codes the same message, but not its fields about the line.
func (k kind) withoutLine() kind {
	switch k {
	case kindProbeInLine:
		return kindProbe
	case kindStatusWithLine:
		return kindStatus
	}
	return k
}

// olderStream is a lane's stream to a node of an older release.
type olderStream struct {
	stream
	noHints, noLines bool
}

func (s olderStream) SendMsg(m any) error {
	frame := m.(*envelopes)
	frame.noHints, frame.noLines = s.noHints, s.noLines
	return s.stream.SendMsg(m)
}

// adapted returns s, which leaves out what the headers md of the other end do not ask for.
func adapted(s stream, md metadata.MD) stream {
	older := olderStream{stream: s, noHints: len(md.Get(hintsKey)) == 0, noLines: len(md.Get(linesKey)) == 0}
	if older.noHints || older.noLines {
		return older
	}
	return s
}
