package session

import (
	"errors"
	"os"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/wire"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/pgerror"
)

var ErrStuck = &pgerror.Error{Code: pgerrcode.ConfigurationLimitExceeded,
	Message: "terminating connection because the client does not read, and the node needs its memory",
	Detail:  "A node that is short of memory does not wait for follower_timeout.",
	Hint:    "Continue from the entry after the last one received."}

// Abort ends a new session that could not be started. It is called instead of Welcome.
func (s Driver) Abort(err error) {
	s.out.box.Close(err)
	s.account.Close()
}

// CheckWaits notices a client that has gone while the session waits, and warns a follower whose node is cut off. One
// goroutine of the server calls it for all sessions.
func (s Driver) CheckWaits() {
	s.unlimited.checkClient()
	s.tailed.checkReach()
	s.listened.checkReach()
}

// Close ends a session whose portals are closed. After a Terminate message, err is nil. Otherwise err is either a
// *pgerror.Error that must be sent to the client, or the connection's error.
func (s Driver) Close(err error) {
	s.drop()
	s.reserved.Release()
	s.account.RepayAll()
	defer s.account.Close()
	told := (*pgerror.Error)(nil)
	broken := err
	var farewell wire.Buffer
	if errors.As(err, &told) {
		if told == failure.ErrShutdown {
			if told = s.life.Farewell(); told == failure.ErrShutdown {
				told = s.shutdownError()
			}
		}
		farewell.SendError("FATAL", s.out.reported(told))
		broken = nil
	}
	if broken == nil {
		s.out.Raw(farewell.Bytes())
		s.out.Flush()
	}
	s.channels.CloseAll()
	if err == failure.ErrShutdown { // the end of a claim would leave its appends in doubt
		_ = s.claims.AwaitAppends(s.life.Patience())
	}
	s.claims.close(err == nil, s.node.cfg.ReleaseTimeout)
	s.out.box.Close(broken)
	if told != nil && told == s.out.box.Err() {
		s.node.cfg.Logger.Warn("disconnected a client that follows a stream and does not read",
			"pid", s.pid, "client", s.conn.RemoteAddr(), "role", s.user, "short_of_memory", told == ErrStuck)
		var unsent memory.Charge
		// The unsent bytes are counted only for the server's steward, which disconnects stuck clients when memory is
		// short. It may close this connection before the farewell has been sent.
		_ = unsent.Count(s.account, s.out.box.Unsent())
		if !s.out.box.SendFarewell(farewell.Bytes()) && told == ErrStuck {
			s.conn.Reset()
		}
	}
	if told != nil {
		s.conn.Linger()
	}
	s.watchers.Wait()
	s.life.Close()
}

// drop forgets the rows that were buffered and not committed, and the answers to them.
func (s Driver) drop() {
	s.retries.close()
	s.shared.marks.end()
	s.tx.group = Group{}
	s.tx.dropDraft()
	s.out.discard()
}

// ReadError returns the error to report to the client, if any, when reading a message has failed.
func (s Driver) ReadError(err error) error {
	switch {
	case errors.Is(err, wire.ErrLength), errors.As(err, new(*Refusal)):
		return pgerror.Protocol("%v", err)
	case errors.Is(err, os.ErrDeadlineExceeded) && s.life.IsStopped():
		return failure.ErrShutdown
	}
	return err
}

// BreakWith notes an error of the connection, or of the protocol, after which the session cannot go on.
func (s Driver) BreakWith(err error) { s.broken = err }
