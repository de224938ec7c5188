package grpcnet

import (
	"bytes"
	"testing"

	"github.com/walle-log/walle/replication"
)

// recordingStream keeps the bytes of the last frame.
type recordingStream struct {
	stream
	frame []byte
}

func (s *recordingStream) SendMsg(m any) error {
	s.frame = encode(m.(layout))
	return nil
}

// A node of release 0.3 would close a lane on which it gets a hint.
func TestHintsOnlyIfAnnounced(t *testing.T) {
	frame := func(hints bool) *envelopes {
		return &envelopes{list: []replication.Envelope{
			{Msg: replication.Append{Jump: true, Notice: hints}}, {Msg: replication.Appended{Full: true, Unread: hints}},
		}}
	}
	for _, announced := range []bool{true, false} {
		md := new(handshake).header()
		if !announced {
			md.Delete(hintsKey)
		}
		var s recordingStream
		if err := adapted(&s, md).SendMsg(frame(true)); err != nil {
			t.Fatal(err)
		}
		if want := encode(frame(announced)); !bytes.Equal(s.frame, want) {
			t.Errorf("announced %v: sent %x, want %x", announced, s.frame, want)
		}
	}
}
