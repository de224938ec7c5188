package grpcnet

import (
	"bytes"
	"context"
	"fmt"
	"io"

	"google.golang.org/grpc"

	"github.com/walle-log/walle/internal/borrowed"
	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/replication/node"
)

// A reply is the answer to a call, or a frame of a scan. gRPC shows a message only when all of it has arrived, so the
// caller could not tell a large reply on a slow link from a node that hangs. Such a reply travels in parts:
//
//	an empty message | ReplyPart bytes | … | ReplyPart bytes | fewer bytes
//
// No reply is empty.

// ReplyPart is how many bytes of a reply arrive between two reports of progress to the caller's context.
const ReplyPart = 64 << 10

// rawMessage is a message that is sent and received as it is.
type rawMessage struct {
	bytes []byte
	room  []byte    // memory for received bytes, reused for each message
	gate  node.Gate // admits the memory for a reply in parts; may be nil
}

func (m *rawMessage) size() int { return len(m.bytes) }

func (m *rawMessage) code(c *coder) {
	if c.writing {
		c.b = append(c.b, m.bytes...)
		return
	}
	m.bytes = c.Next(len(c.Rest()))
}

// buffer gives the memory of the previous message to the codec.
func (m *rawMessage) buffer(n int) []byte {
	if m.room = borrowed.Reuse(m.room); cap(m.room) < n {
		m.room = make([]byte, n)
	}
	m.room = m.room[:n]
	return m.room
}

// sendReply sends a copy of an encoded reply.
func sendReply(s grpc.ServerStream, reply []byte) error {
	if len(reply) < 2*ReplyPart {
		return s.SendMsg(&rawMessage{bytes: reply})
	}
	if err := s.SendMsg(&rawMessage{}); err != nil {
		return err
	}
	for ; len(reply) >= ReplyPart; reply = reply[ReplyPart:] {
		if err := s.SendMsg(&rawMessage{bytes: reply[:ReplyPart]}); err != nil {
			return err
		}
	}
	return s.SendMsg(&rawMessage{bytes: reply})
}

// receiveReply receives the next reply into m. A small reply is not reported as progress, since it may be one of an
// endless series of polls.
func receiveReply(ctx context.Context, s grpc.ClientStream, m *rawMessage) error {
	if err := s.RecvMsg(m); err != nil {
		return err
	}
	if len(m.bytes) == 0 {
		return receiveParts(ctx, s, m)
	}
	if len(m.bytes) >= ReplyPart/4 {
		progress.Report(ctx)
	}
	return nil
}

func receiveParts(ctx context.Context, s grpc.ClientStream, m *rawMessage) error {
	whole := bytes.NewBuffer(m.room[:0])
	admitted := ReplyPart
	for part := new(rawMessage); whole.Len() <= maxFrame; {
		if err := s.RecvMsg(part); err == io.EOF {
			return io.ErrUnexpectedEOF
		} else if err != nil {
			return err
		}
		if whole.Len() == 0 || whole.Len() > admitted { // the parts do not tell how many follow
			admitted *= 4
			if err := node.Admit(m.gate, admitted); err != nil {
				return err
			}
		}
		progress.Report(ctx)
		whole.Write(part.bytes)
		if len(part.bytes) < ReplyPart {
			m.bytes, m.room = whole.Bytes(), whole.Bytes()
			return nil
		}
	}
	return fmt.Errorf("grpcnet: a reply has more than %d bytes", maxFrame)
}
