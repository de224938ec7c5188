package pgfront

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/pgfront/settings"
)

// unlimitedWaits ends the waits of a session with append_timeout = 0, which last only while its client is connected. A
// client need not wait for its answers, so its appends still get the default timeout after it has gone.
//
// A shutdown ends the waits of all sessions in the same way, because any append_timeout may exceed the drain time.
type unlimitedWaits struct {
	session *session
	used    atomic.Bool     // the session has had that setting, and such an append may still be in flight
	over    context.Context // ends when the session no longer waits for the outcomes of its appends
	giveUp  context.CancelFunc

	wasConnected, gone bool // checkClient owns them
}

// Over ends when the session no longer waits for the outcomes of its appends.
func (u *unlimitedWaits) Over() context.Context { return u.over }

// checkClient notices a closed connection from which the session does not read, because it waits.
func (u *unlimitedWaits) checkClient() {
	if !u.used.Load() || u.gone {
		return
	}
	peer, known := u.session.conn.Peer()
	u.gone = peer.Closed || (u.wasConnected && !known)
	if u.gone {
		time.AfterFunc(settings.DefaultAppendTimeout, u.end)
	}
	u.wasConnected = known
}

// sessionEnded is called by the session's goroutine after its last statement.
func (u *unlimitedWaits) sessionEnded() {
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

// uninterrupted returns a context that outlasts a cancel, statement_timeout and a lost client, but not these waits.
func (u *unlimitedWaits) uninterrupted(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	disarm := context.AfterFunc(u.over, cancel)
	return ctx, func() {
		disarm()
		cancel()
	}
}

// end stops the session, and leaves the outcomes of its appends unknown. Any goroutine may call it.
func (u *unlimitedWaits) end() {
	u.session.life.stop()
	u.giveUp()
	u.session.out.box.Abandon()
}
