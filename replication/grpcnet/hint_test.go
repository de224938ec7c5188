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

// A node of release 0.4 would close a lane on which it hears of a line.
func TestLinesOnlyIfAnnounced(t *testing.T) {
	ticket := replication.Ticket{Number: 3, Nonce: 4}
	with := []replication.Envelope{
		{Msg: replication.Probe{Ticket: ticket, Name: "anna"}},
		{Msg: replication.Status{Promised: 2, Line: replication.LineStatus{Next: ticket, Last: 5, Length: 2}}},
	}
	without := []replication.Envelope{{Msg: replication.Probe{}}, {Msg: replication.Status{Promised: 2}}}
	for announced, list := range map[bool][]replication.Envelope{true: with, false: without} {
		md := new(handshake).header()
		if !announced {
			md.Delete(linesKey)
		}
		var s recordingStream
		if err := adapted(&s, md).SendMsg(&envelopes{list: with}); err != nil {
			t.Fatal(err)
		}
		if want := encode(&envelopes{list: list}); !bytes.Equal(s.frame, want) {
			t.Errorf("announced %v: sent %x, want %x", announced, s.frame, want)
		}
	}
}
