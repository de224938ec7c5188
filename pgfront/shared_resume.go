package pgfront

// After an append to a shared stream has failed, those that the client has sent without knowing of it must fail too
// (S7 of package sequencer). The protocol does not say what a client has read. But a request that arrives before the
// last ReadyForQuery has left was surely sent without it, and a client that does not pipeline never sends one. All
// other requests count as retries, although they may only have been slow. The same goes for an ACK after any error.

// clientState is what a session knows of its client's next message.
type clientState uint8

const (
	inRequest clientState = iota // it continues a request
	mayWait                      // it begins one, and had not arrived at the last ReadyForQuery
	isAhead                      // it begins one, and had arrived
)

// noteReady looks for input before ReadyForQuery is sent. Afterwards, a quick retry might be there.
func (s *session) noteReady() {
	s.shared.client = mayWait
	if (s.shared.sequencer != nil || s.claims.consumes) && (s.reader.Buffered() || s.conn.HasInput()) {
		s.shared.client = isAhead
	}
}

// noteMessage lets appends and ACKs go on after a failure, if the client may have waited for all answers.
func (s *session) noteMessage(kind byte) {
	all := &s.shared
	if all.client == inRequest {
		return
	}
	switch kind {
	case 'H', 'd', 'c', 'f': // a Flush after Sync, or the rest of a failed COPY: neither makes a pipeline
		all.client = mayWait
		return
	}
	if all.client == mayWait && all.sequencer != nil && all.sequencer.Failed() && s.out.Len() == 0 && s.box.Empty() {
		all.sequencer.Resume()
	}
	if all.client == mayWait && s.claims.consumes && s.out.Len() == 0 && s.box.Empty() {
		s.box.SetFailed(false)
	}
	all.client = inRequest
}
