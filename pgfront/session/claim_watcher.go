package session

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/access"
	"github.com/walle-log/walle/pgfront/lifecycle"
	"github.com/walle-log/walle/replication"
)

// claimWatchers holds the watchers of all claims on a node. They need no goroutines of their own while their claims
// are held, because the goroutine that watches the catalog checks all of them.
type claimWatchers struct {
	mu  sync.Mutex // guards all
	all map[*claimWatcher]struct{}
}

// add watches a claim until it ends.
func (ws *claimWatchers) add(w *claimWatcher) {
	ws.mu.Lock()
	if ws.all == nil {
		ws.all = make(map[*claimWatcher]struct{})
	}
	ws.all[w] = struct{}{}
	ws.mu.Unlock()
	w.check(w.node.IsDrained()) // the watcher may have missed a change before it was added
	w.running.Add(1)
	w.claim.AfterLost(func() {
		defer w.running.Done()
		ws.remove(w)
		w.reportLoss()
	})
}

func (ws *claimWatchers) remove(w *claimWatcher) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	delete(ws.all, w)
}

// check applies a change of rights, or a drain of the node, to all claims.
func (ws *claimWatchers) check(drained bool) {
	ws.mu.Lock()
	all := slices.Collect(maps.Keys(ws.all))
	ws.mu.Unlock()
	for _, w := range all {
		w.check(drained)
	}
}

// claimWatcher reacts to what happens to a claim between the session's statements: its loss, a change of rights, and a
// drain of the node.
type claimWatcher struct {
	claim *Claim

	node  *Node
	out   *Output // used only to send notices
	life  *lifecycle.Lifecycle
	audit *AuditTrail
	// running includes this watcher until the client has been told of the claim's end, and any loss has been logged.
	// The session waits for it when it closes.
	running *sync.WaitGroup

	mu       sync.Mutex    // guards what follows
	permit   access.Permit // a copy of the claim's permit
	revoked  bool          // the method check has ended the claim, and has told the client
	eviction *time.Timer   // stops the session; nil unless the node was drained
}

// check ends the claim if its role may no longer append, and ends the session if the node is drained. It does not
// block.
func (w *claimWatcher) check(drained bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.claim.Err() != nil || w.revoked {
		return
	}
	if err := w.checkPermitLocked(); err != nil {
		w.claim.Drop() // let the lease expire: the client may rely on valid_ms until it reads the error
		w.revoked = true
		w.recordEnd(err)
		w.notify(err)
		return
	}
	if drained && w.eviction == nil {
		w.life.Leave()
		w.eviction = time.AfterFunc(drainTimeout, w.life.Stop)
	}
}

// checkPermitLocked returns an error if the claim has to end. A claim whose lease exceeds a new max_lease is not renewed
// any more, but it is kept, so that the client can release that long lease.
func (w *claimWatcher) checkPermitLocked() error {
	err := w.permit.Check()
	capped, ok := errors.AsType[*access.LeaseCapped](err)
	if !ok {
		return err
	}
	w.claim.Cap(capped)
	w.notify(err)
	w.permit.IgnoreLease()
	return nil
}

// reportLoss runs when the claim has ended. It notifies the client, unless the client ended the claim itself.
func (w *claimWatcher) reportLoss() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.eviction != nil {
		w.eviction.Stop()
	}
	if w.revoked {
		return
	}
	c, err := w.claim, w.claim.Err()
	w.recordEnd(nil)
	w.audit.loss(c, err)
	switch engine.KindOf(err) {
	case engine.KindNotClaimed, engine.KindShuttingDown:
		return
	case engine.KindNoStream:
		if c.dropping.Load() {
			return
		}
	}
	w.notify(c.Desc().Ref().Named(err))
}

func (w *claimWatcher) notify(err error) { w.out.Notify("NOTICE", w.node.Explain(err)) }

// FindClaim returns the claim of an attempt, or nil. It leaves out a claim whose lease has expired, because only its own
// session can check that the stream still has its name.
func (n *Node) FindClaim(stream replication.StreamID, attempt replication.Attempt) *Claim {
	ws := &n.watchers
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for w := range ws.all {
		if c := w.claim; c.Stream() == stream && c.Attempt() == attempt && c.Err() == nil && c.Valid() > 0 {
			return c
		}
	}
	return nil
}
