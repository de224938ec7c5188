package client

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
)

// seat is one stream's part of a [sharedSession], as a net.Conn. Each Write must consist of whole requests.
//
// A session has at most one open seat for a stream, and a closed seat sends nothing. So the RELEASE of an earlier claim
// can never follow the CLAIM of a later one.
type seat struct {
	session *sharedSession
	stream  stream
	ctx     context.Context // ends when the seat is closed, or the session fails
	leave   context.CancelCauseFunc
	blamed  atomic.Bool           // it has held up the session, or could not wait for it
	claim   atomic.Pointer[Claim] // nil until a lease depends on the seat
	arrived chan struct{}         // received has grown

	// These are guarded by the session's mutex.
	received bytes.Buffer // replies to the seat's own requests, and notices, which its reader takes at once
	prepared []string     // the names of its statements
	used     bool         // it has sent a request
}

var errCrowded = errors.New("its shared session is too busy")

func (s *seat) deliverLocked(messages []byte) {
	s.received.Write(messages)
	signal(s.arrived)
}

// Read returns all data that have arrived. Only then does it report a failure of the session.
func (s *seat) Read(p []byte) (int, error) {
	for {
		failure := context.Cause(s.ctx)
		s.session.mu.Lock()
		n, _ := s.received.Read(p) // it fails only if it is empty
		s.session.mu.Unlock()
		if n > 0 {
			return n, nil
		}
		if failure != nil {
			return 0, failure
		}
		select {
		case <-s.arrived:
		case <-s.ctx.Done():
		}
	}
}

// Write splits p into requests. A message is a type, a length that counts itself, and a body.
func (s *seat) Write(p []byte) (sent int, _ error) {
	var prepared []string
	var statement []byte // the text of the unnamed statement; appends use named ones
	for at := 0; at < len(p); {
		end := at + 1 + int(binary.BigEndian.Uint32(p[at+1:]))
		switch p[at] {
		case 'P': // Parse
			if name, rest, _ := bytes.Cut(p[at+5:end], []byte{0}); len(name) > 0 {
				prepared = append(prepared, string(name))
			} else {
				statement = rest
			}
		case 'S': // Sync
			if err := s.send(p[sent:end], statement, prepared); err != nil {
				return sent, err
			}
			sent, statement, prepared = end, nil, nil
		case 'X': // Terminate
			s.closeWith("RELEASE STREAM " + s.stream.sql())
		}
		at = end
	}
	return len(p), nil
}

func (s *seat) send(messages, statement []byte, prepared []string) error {
	r := sharedRequest{seat: s, hasTurn: takesTurn(statement)}
	if r.hasTurn {
		if err := s.awaitTurn(); err != nil {
			return err
		}
	}
	s.session.mu.Lock()
	defer s.session.mu.Unlock()
	if s.ctx.Err() != nil {
		if r.hasTurn {
			<-s.session.turn
		}
		return context.Cause(s.ctx)
	}
	s.prepared, s.used = append(s.prepared, prepared...), true
	s.session.queueLocked(r, messages)
	return nil
}

func takesTurn(statement []byte) bool {
	verb, _, _ := bytes.Cut(statement, []byte(" "))
	return string(verb) == "CLAIM" || string(verb) == "RELEASE" || string(verb) == "LISTEN"
}

// awaitTurn waits for the session's turn. If the wait is so long that it endangers the lease, awaitTurn closes the
// seat.
func (s *seat) awaitTurn() error {
	select {
	case s.session.turn <- struct{}{}:
		return nil
	case <-s.ctx.Done():
		return context.Cause(s.ctx)
	case <-time.After(s.session.pool.turnPatience()):
		s.blamed.Store(true)
		s.closeWith("")
		return errCrowded
	}
}

// Close leaves the session. Like a broken connection, it does not release a claim.
func (s *seat) Close() error {
	s.closeWith("")
	return nil
}

func (s *seat) closeWith(statement string) {
	s.session.mu.Lock()
	defer s.session.mu.Unlock()
	s.closeLocked(statement)
}

// closeLocked runs the given statement, unless it is empty, and then removes what the seat has left in the session.
func (s *seat) closeLocked(statement string) {
	if s.ctx.Err() != nil {
		return
	}
	s.leave(net.ErrClosed)
	delete(s.session.seats, s.stream)
	for _, sql := range []string{statement, s.session.pool.cleanUp(s.stream)} {
		if s.used && sql != "" {
			s.session.queueLocked(sharedRequest{}, encode(&pgproto3.Query{String: sql}))
		}
	}
	for _, name := range s.prepared {
		s.session.queueLocked(sharedRequest{}, encode(&pgproto3.Close{ObjectType: 'S', Name: name}, &pgproto3.Sync{}))
	}
}

// wasCutOff reports whether the session has failed under the seat.
func (s *seat) wasCutOff() bool { return s.ctx.Err() != nil && context.Cause(s.ctx) != net.ErrClosed }

func (s *seat) LocalAddr() net.Addr  { return s.session.conn.socket.LocalAddr() }
func (s *seat) RemoteAddr() net.Addr { return s.session.conn.socket.RemoteAddr() }

// A seat needs no deadlines: the session's watchdog ends its waits.

func (s *seat) SetDeadline(time.Time) error      { return nil }
func (s *seat) SetReadDeadline(time.Time) error  { return nil }
func (s *seat) SetWriteDeadline(time.Time) error { return nil }
