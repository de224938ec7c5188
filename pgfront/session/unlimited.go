package session

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/pgfront/settings"
)

// UnlimitedWaits ends the waits of a session with append_timeout = 0. Such waits are unlimited only while the client is
// connected. A client need not wait for its answers, so after the client has gone, its appends still get the default
// timeout.
//
// A shutdown ends the waits of all sessions in the same way, because any append_timeout may exceed the time that a
// shutdown leaves to sessions.
type UnlimitedWaits struct {
	session *Session
	used    atomic.Bool     // the session has had append_timeout = 0, so such an append may be in flight
	over    context.Context // ends when the session no longer waits for the outcomes of its appends
	giveUp  context.CancelFunc

	wasConnected, gone bool // only checkClient uses these fields
}

// Over returns a context that ends when the session no longer waits for the outcomes of its appends.
func (u *UnlimitedWaits) Over() context.Context { return u.over }

// checkClient detects that the connection has been closed while the session is waiting, and is therefore not reading
// from it.
func (u *UnlimitedWaits) checkClient() {
	if !u.used.Load() || u.gone {
		return
	}
	peer, known := u.session.conn.Peer()
	u.gone = peer.Closed || (u.wasConnected && !known)
	if u.gone {
		time.AfterFunc(settings.DefaultAppendTimeout, u.End)
	}
	u.wasConnected = known
}

// SessionEnded is called by the session's goroutine after its last statement.
func (u *UnlimitedWaits) SessionEnded() {
	box, series, left := u.session.out.box, u.session.shared.sequencer, settings.DefaultAppendTimeout
	if u.over.Err() != nil {
		left = 0
	} else if !u.used.Load() {
		return
	}
	time.AfterFunc(left, func() {
		box.Abandon()
		if series != nil { // the outbox of a broken connection has forgotten its replies
			series.Abandon()
		}
	})
}

// Uninterrupted returns a context that ignores a cancel request, statement_timeout and a disconnect. The context ends
// only when the context of Over ends.
func (u *UnlimitedWaits) Uninterrupted(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	disarm := context.AfterFunc(u.over, cancel)
	return ctx, func() {
		disarm()
		cancel()
	}
}

// End stops the session, and leaves the outcomes of its appends unknown. Any goroutine may call it.
func (u *UnlimitedWaits) End() {
	u.session.life.Stop()
	u.giveUp()
	u.session.out.box.Abandon()
}
