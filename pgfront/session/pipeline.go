package session

import (
	"slices"
	"strings"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/socket"
	"github.com/walle-log/walle/pgfront/wire"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
)

// After an append to a shared stream fails, the appends that the client sent before it knew of the failure must fail
// too (rule S7 of package sequencer). The same holds for an ACK after any error.
//
// The protocol does not reveal which answers a client has read, so the session infers it from timing. If a request
// arrives before the last ReadyForQuery was sent, the client cannot have seen that answer. A client that does not
// pipeline never sends such a request. Every other request is treated as a deliberate retry, although it may only
// have been delayed.
//
// The rule also covers rows with explicit ids that a former leader sends again, after ON CONFLICT has found other
// data:
//
//  1. Anna's rows 2 to 5 are lost with her node. Ben claims the stream, and appends the entries 2 and 3.
//  2. Anna claims it again, and sends her four rows at once. The first two fail with 23505.
//  3. Row 4 has the next id, and would be appended without the two rows before it.

// Pipeline finds out whether the client has waited for all answers before its next request.
type Pipeline struct {
	reader *wire.Reader
	conn   *socket.Conn
	out    *Output
	shared *SharedStreams
	claims *Claims

	next     clientState
	diverged []replication.StreamID // streams in which ON CONFLICT could not match a row, since the client last waited
}

// clientState is what a session knows of its client's next message.
type clientState uint8

const (
	inRequest clientState = iota // the message continues a request
	// The message starts a request, and had not arrived when the last ReadyForQuery was sent.
	mayWait
	isAhead    // the message starts a request, and had already arrived at that time
	isFarAhead // a request had arrived at that time, perhaps behind messages that noRequest lists
)

// noRequest lists the message types that do not count as pipelined requests: a Flush after Sync, and the rest of a
// failed COPY.
const noRequest = "Hdcf"

// noteReady checks for pending input just before ReadyForQuery is sent. A later check could mistake a quick retry for
// a pipelined request.
func (p *Pipeline) noteReady() {
	p.next = mayWait
	switch {
	case p.shared.sequencer == nil && !p.claims.consumes && p.diverged == nil && !p.out.box.Failed():
	case p.reader.BufferedOtherThan(noRequest):
		p.next = isFarAhead
	case p.reader.Buffered() || p.conn.HasInput():
		p.next = isAhead
	}
}

// noteMessage lets appends and ACKs go on after a failure, if the client may have waited for all answers.
func (p *Pipeline) noteMessage(kind byte) {
	if p.next == inRequest {
		return
	}
	if strings.IndexByte(noRequest, kind) >= 0 {
		if p.next == isAhead {
			p.next = mayWait
		}
		return
	}
	if series := p.shared.sequencer; series != nil && series.Failed() && p.hasWaited() {
		series.Resume()
	}
	if p.out.box.Failed() && p.hasWaited() {
		p.out.box.SetFailed(false)
	}
	if p.diverged != nil && p.hasWaited() {
		p.diverged = nil
	}
	p.next = inRequest
}

// NoteDiverged makes the session refuse the rows with explicit ids that the client has already pipelined for a
// stream.
func (p *Pipeline) NoteDiverged(stream replication.StreamID) {
	if !slices.Contains(p.diverged, stream) {
		p.diverged = append(p.diverged, stream)
	}
}

// MayGiveID returns an error if a row with an explicit id must not be added to g.
func (p *Pipeline) MayGiveID(g *Group) error {
	if p.diverged == nil || !slices.Contains(p.diverged, g.desc().ID) {
		return nil
	}
	return errBehind().
		WithDetail("Stream \"%s\" has other data at its entry_id, or has trimmed that entry, so this row may follow a gap.", g.desc().Name).
		WithHint(failure.NothingAppended + "Read all answers and the new entries, then decide what to append.")
}

// ConfirmFor runs the given function, which asks other nodes for the columns that an INSERT into the target needs. If
// the target is a shared stream, a failure counts as a failed append, so the appends pipelined after it fail too.
func (p *Pipeline) ConfirmFor(target *state.Desc, confirm func() error) error {
	if !target.Shared {
		return confirm()
	}
	p.shared.open(target)
	if p.shared.sequencer.Failed() {
		return p.out.node.explainShared(target, nil, sequencer.ErrBehind)
	}
	err := confirm()
	if err != nil {
		p.shared.sequencer.Abandon()
	}
	return err
}

// hasWaited reports whether the client may have read all answers before it sent the request that is now beginning.
func (p *Pipeline) hasWaited() bool {
	return p.next == mayWait && p.out.Len() == 0 && p.out.box.Empty()
}
