package pgfront

import "strings"

// After an append to a shared stream has failed, those that the client has sent without knowing of it must fail too
// (S7 of package sequencer). The protocol does not say what a client has read. But a request that arrives before the
// last ReadyForQuery has left was surely sent without it, and a client that does not pipeline never sends one. All
// other requests count as retries, although they may only have been slow. The same goes for an ACK after any error.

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
func (s *session) noteReady() {
	s.shared.client = mayWait
	switch {
	case s.shared.sequencer == nil && !s.claims.consumes:
	case s.reader.BufferedOtherThan(noRequest):
		s.shared.client = isFarAhead
	case s.reader.Buffered() || s.conn.HasInput():
		s.shared.client = isAhead
	}
}

// noteMessage lets appends and ACKs go on after a failure, if the client may have waited for all answers.
func (s *session) noteMessage(kind byte) {
	all := &s.shared
	if all.client == inRequest {
		return
	}
	if strings.IndexByte(noRequest, kind) >= 0 {
		if all.client == isAhead {
			all.client = mayWait
		}
		return
	}
	if all.client == mayWait && all.sequencer != nil && all.sequencer.Failed() && s.out.Len() == 0 && s.out.box.Empty() {
		all.sequencer.Resume()
	}
	if all.client == mayWait && s.claims.consumes && s.out.Len() == 0 && s.out.box.Empty() {
		s.out.box.SetFailed(false)
	}
	all.client = inRequest
}
