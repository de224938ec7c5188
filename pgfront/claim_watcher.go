package pgfront

import (
	"context"
	"errors"
	"time"

	"github.com/walle-log/walle/engine"
)

// claimWatcher reacts to what happens to a claim between the session's statements: its loss, a change of rights, and a
// drain of the node. reportLoss and leaveIfDrained each run in a goroutine of their own, until the claim ends.
type claimWatcher struct {
	claim  *claim
	permit permit // a copy of the claim's, which reportLoss owns

	server *Server
	out    *output // only for notify
	life   *lifecycle
	audit  *auditTrail
}

// reportLoss waits until the claim ends, and ends it if the role may not append any more. It tells the client unless
// the client has ended it.
func (w *claimWatcher) reportLoss() {
	c := w.claim
	err := w.whilePermitted()
	c.meters.ClaimEnded(endOfClaim(c, err))
	if err != nil {
		w.notify(err)
		return
	}
	err = c.Err()
	w.audit.loss(c, err)
	switch engine.KindOf(err) {
	case engine.KindNotClaimed, engine.KindShuttingDown:
		return
	case engine.KindNoStream:
		if c.told.Load() { // this session has dropped it
			return
		}
	}
	w.notify(c.desc().Ref().Named(err))
}

// whilePermitted returns nil when the claim has ended, or the error for which it has ended it. The lease runs out: the
// client may go by valid_ms until it has heard of the error. A claim whose lease exceeds a new max_lease is not renewed
// any more either, but it is kept, so that the client can release that long lease.
func (w *claimWatcher) whilePermitted() error {
	c, permit := w.claim, &w.permit
	defer permit.close()
	for {
		held, err := permit.hold(context.Background())
		if capped, ok := errors.AsType[*leaseCapped](err); ok {
			c.capped.Store(capped)
			c.Quieten()
			w.notify(err)
			permit.lease = 0
			continue
		}
		if err != nil {
			c.Drop()
			return err
		}
		select {
		case <-c.Lost():
			return nil
		case <-held.Done():
		}
	}
}

// leaveIfDrained ends the session if its node is drained before the claim has ended.
func (w *claimWatcher) leaveIfDrained() {
	c := w.claim
	select {
	case <-c.Lost():
		return
	case <-w.server.untilDrained().Done():
		w.life.leave()
	}
	select {
	case <-c.Lost():
	case <-time.After(drainTimeout):
		w.life.stop()
	}
}

func (w *claimWatcher) notify(err error) { w.out.notify("NOTICE", w.server.explain(err)) }
