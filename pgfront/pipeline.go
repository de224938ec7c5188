package pgfront

import (
	"strings"

	"github.com/walle-log/walle/pgfront/socket"
	"github.com/walle-log/walle/pgfront/wire"
)

// After an append to a shared stream has failed, those that the client has sent without knowing of it must fail too
// (S7 of package sequencer). The protocol does not say what a client has read. But a request that arrives before the
// last ReadyForQuery has left was surely sent without it, and a client that does not pipeline never sends one. All
// other requests count as retries, although they may only have been slow. The same goes for an ACK after any error.

// pipeline finds out whether the client has waited for all answers before its next request.
type pipeline struct {
	reader *wire.Reader
	conn   *socket.Conn
	out    *output
	shared *sharedStreams
	claims *claims

	next clientState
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
func (p *pipeline) noteReady() {
	p.next = mayWait
	switch {
	case p.shared.sequencer == nil && !p.claims.consumes && !p.out.box.Failed():
	case p.reader.BufferedOtherThan(noRequest):
		p.next = isFarAhead
	case p.reader.Buffered() || p.conn.HasInput():
		p.next = isAhead
	}
}

// noteMessage lets appends and ACKs go on after a failure, if the client may have waited for all answers.
func (p *pipeline) noteMessage(kind byte) {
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
	p.next = inRequest
}

// hasWaited reports whether the client may have read all answers before it sent the request that begins.
func (p *pipeline) hasWaited() bool {
	return p.next == mayWait && p.out.Len() == 0 && p.out.box.Empty()
}
