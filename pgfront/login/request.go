package login

import (
	"encoding/binary"
	"errors"
)

// Request asks to cancel or end a session. It arrives on a separate connection, in place of a StartupMessage, and
// gets no answer.
type Request struct {
	Kind RequestKind
	Key  SessionKey
}

// RequestKind is the code that identifies a Request. It is in the place where a StartupMessage has the protocol
// version.
type RequestKind uint32

// Cancel is PostgreSQL's CancelRequest. A node that shuts down uses Leave and Stop to end the sessions that it relays.
const (
	Cancel RequestKind = 80877102
	Leave  RequestKind = 1234<<16 | 7432 // end the session once nothing is under way
	Stop   RequestKind = 1234<<16 | 7433 // end it now
)

// SessionKey is the BackendKeyData of a session.
type SessionKey struct{ PID, Secret int32 }

// ParseSessionKey reads a key from its eight bytes.
func ParseSessionKey(b []byte) SessionKey {
	return SessionKey{int32(binary.BigEndian.Uint32(b)), int32(binary.BigEndian.Uint32(b[4:]))}
}

// Encode returns the message of a request.
func (r Request) Encode() (message []byte) {
	for _, word := range []uint32{16, uint32(r.Kind), uint32(r.Key.PID), uint32(r.Key.Secret)} {
		message = binary.BigEndian.AppendUint32(message, word)
	}
	return message
}

var errOnlyRequest = errors.New("the client came only with a request about another session")

func (p *Pending) serveRequest(kind RequestKind, key []byte) error {
	if len(key) == 8 {
		p.auth.cfg.OnRequest(Request{kind, ParseSessionKey(key)})
	}
	return errOnlyRequest
}
