package session

import (
	"errors"
	"os"

	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/wire"
	"github.com/walle-log/walle/query/pgerror"
)

// COPY FROM reads the client's messages, as the protocol does. So either may find that the connection is broken.

// ReadError says what to tell the client, if anything, when no message can be read.
func (s *Session) ReadError(err error) error {
	switch {
	case errors.Is(err, wire.ErrLength), errors.As(err, new(*Refusal)):
		return pgerror.Protocol("%v", err)
	case errors.Is(err, os.ErrDeadlineExceeded) && s.life.IsStopped():
		return failure.ErrShutdown
	}
	return err
}

// BreakWith notes an error of the connection, or of the protocol, after which the session cannot go on.
func (s *Session) BreakWith(err error) { s.broken = err }
