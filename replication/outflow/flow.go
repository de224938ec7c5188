package outflow

import (
	"fmt"

	"github.com/walle-log/walle/replication"
)

// Key identifies a flow. The claim is zero for back-fill.
type Key struct {
	Stream replication.StreamID
	Claim  replication.ClaimID
}

// KeyOf returns the flow of a message or of a Piece.
func KeyOf(e *replication.Envelope) Key { return Key{e.Stream, e.Claim} }

// Piece stands for the bytes From..To of a message of Size bytes. A flow sends only one message in pieces at a time,
// and the receiver delivers that message with its last piece. The zero Piece says that the rest of the message will
// not come.
type Piece struct {
	Of             replication.Message
	From, To, Size int
}

// IsRequest implements replication.Message.
func (Piece) IsRequest() bool  { return false }
func (p Piece) String() string { return fmt.Sprintf("Piece{%d..%d of %d}", p.From, p.To, p.Size) }

// flow holds the waiting messages of one claim of a stream. The flows of a link take turns at sending.
type flow struct {
	list
	newest replication.Envelope // the last message with entries that was added
	cut    int                  // how many bytes of the first message have left in pieces
	// The field holed says that an Append was dropped, so the replica would refuse the later ones.
	holed bool
}

// take moves the flow's next messages into the frame, up to as many bytes as the parameter turn says. A larger first
// message is still taken whole if its size is at most the parameter uncut. Otherwise take sends only a piece of that
// message.
func (f *flow) take(frame *Frame, turn, uncut int) {
	if first := f.first(); f.cut > 0 || first.size > max(turn, uncut) {
		piece := Piece{Of: first.envelope.Msg, From: f.cut, To: min(f.cut+turn, first.size), Size: first.size}
		frame.add(item{with(first.envelope, piece), piece.To - piece.From})
		f.cut = piece.To
		if f.cut == piece.Size {
			f.cut = 0
			f.pop()
		}
		return
	}
	end := frame.Bytes + turn
	frame.add(f.pop())
	for f.len() > 0 && frame.Bytes+f.first().size <= end {
		frame.add(f.pop())
	}
}

// repeats reports whether m is a second answer to a Fetch whose first answer still waits.
func (f *flow) repeats(m replication.Message) bool {
	waiting, _ := f.newest.Msg.(replication.Fetched)
	again, ok := m.(replication.Fetched)
	return ok && len(waiting.Entries) > 0 && again.From == waiting.From && again.To == waiting.To
}

// outdatedBy reports whether m, a message of the same stream, shows that the replica would refuse the Appends of f.
// Either the replica has promised a greater term, or the writer is resending earlier entries that were lost.
func (f *flow) outdatedBy(m replication.Message) bool {
	waiting, ok := f.newest.Msg.(replication.Append)
	if !ok {
		return false
	}
	switch m := m.(type) {
	case replication.Begin:
		return m.Term > waiting.Term
	case replication.Append:
		return len(m.Entries) > 0 && m.Entries[0].ID < waiting.Entries[0].ID
	}
	return false
}

// The function with returns a copy of envelope e that carries message m.
func with(e replication.Envelope, m replication.Message) replication.Envelope {
	e.Msg = m
	return e
}

func hasEntries(m replication.Message) bool { return len(replication.EntriesOf(m)) > 0 }

// IsBackfill reports whether e belongs to the back-fill of a gap, which has a connection and a Queue of its own.
func IsBackfill(e *replication.Envelope) bool {
	switch m := e.Msg.(type) {
	case replication.Fetch:
		return m.Term == 0
	case replication.Fetched:
		return e.Claim.IsZero()
	}
	return false
}

// isOrdered reports whether m must stay behind the entries of its flow. If a heartbeat overtook those entries, the
// replica would report them as lost.
func isOrdered(m replication.Message) bool {
	switch m := m.(type) {
	case replication.Append:
		return !m.IsRenewal()
	case replication.Begin, replication.Fetched:
		return true
	}
	return false
}
