package session

import (
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/socket"
	"github.com/walle-log/walle/pgfront/wire"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/sequencer"
)

// After an append to a shared stream has failed, those that the client has sent without knowing of it must fail too
// (S7 of package sequencer). The protocol does not say what a client has read. But a request that arrives before the
// last ReadyForQuery has left was surely sent without it, and a client that does not pipeline never sends one. All
// other requests count as retries, although they may only have been slow. The same goes for an ACK after any error.
//
// It also goes for rows with explicit ids that a former leader sends again, after ON CONFLICT has found other data:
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
	diverged []replication.StreamID // in which ON CONFLICT has failed to find a row, since the client last waited
}

// clientState is what a session knows of its client's next message.
type clientState uint8

const (
	inRequest  clientState = iota // it continues a request
	mayWait                       // it begins one, and had not arrived at the last ReadyForQuery
	isAhead                       // it begins one, and had arrived
	isFarAhead                    // a request had arrived, perhaps behind messages that are none
)

// noRequest has the kinds of messages that make no pipeline: a Flush after Sync, and the rest of a failed COPY.
const noRequest = "Hdcf"

// noteReady looks for input before ReadyForQuery is sent. Afterwards, a quick retry might be there.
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

// NoteDiverged stops the rows with explicit ids that the client has already sent to a stream.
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
	return pgerror.Newf(pgerrcode.SerializationFailure, "an earlier append of this pipeline has failed").
		WithDetail("Stream \"%s\" has other data at its entry_id, or has trimmed that entry, so this row may follow a gap.", g.desc().Name).
		WithHint(failure.NothingAppended + "Read all answers and the new entries, then decide what to append.")
}

// ConfirmFor runs confirm, which asks other nodes for the columns that an INSERT into target needs. If that is shared,
// a failure counts as one of that append.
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

// hasWaited reports whether the client may have read all answers before it sent the request that begins.
func (p *Pipeline) hasWaited() bool {
	return p.next == mayWait && p.out.Len() == 0 && p.out.box.Empty()
}
