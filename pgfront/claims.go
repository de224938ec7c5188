package pgfront

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/hazard"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/query"
	"github.com/walle-log/walle/replication"
)

// claims are the streams that a session has claimed. claim_end.go has how they end.
type claims struct {
	catalog  *catalog.Catalog
	meter    *meter
	waits    *quorumWaits
	notice   func(severity string, e *pgerror.Error) // the session's
	hazards  hazard.Guard
	byStream map[replication.StreamID]*claim
	count    atomic.Int32 // of byStream, for other goroutines
	waited   keptPlace
	shared   sharedLeases
	last     atomic.Pointer[claim] // of the last entry that was appended
	consumes bool                  // the session has claimed or read a consumer at some time
	lastScan *readerScan           // the last one that has begun since then
}

// find returns the claim of a stream. A lost claim is an error of its own once. After that the
// stream is not claimed.
func (cs *claims) find(ctx context.Context, desc state.Desc) (*claim, error) {
	c := cs.byStream[desc.ID]
	if c == nil {
		return nil, notClaimed(desc)
	}
	if c.sharing != nil && c.desc().Name != desc.Name { // the statement is meant for the stream that had this name before
		return nil, notClaimed(desc)
	}
	err := c.Err()
	if err == nil {
		if c.desc().Name != desc.Name {
			c.rename(desc)
		}
		return c, cs.stillNamed(ctx, c)
	}
	cs.remove(desc.ID)
	if c.told.Load() || engine.KindOf(err) == engine.KindNotClaimed {
		return nil, notClaimed(desc)
	}
	return nil, c.desc().Ref().Named(err)
}

// remove takes the claim of a stream from the session, if it has one.
func (cs *claims) remove(stream replication.StreamID) {
	if c := cs.byStream[stream]; c != nil {
		c.removed = true
		cs.shared.remove(c)
		delete(cs.byStream, stream)
		cs.count.Store(int32(len(cs.byStream)))
	}
}

// stillNamed returns an error if c's stream has lost its name and this node may not know. A node that
// renames or drops a stream waits until the writer's node has heard of it, or the writer's lease is
// over. So a writer without a lease has to ask, and once more when it has a lease again.
func (cs *claims) stillNamed(ctx context.Context, c *claim) error {
	period, valid := c.Period()
	if valid && period == c.named {
		return nil
	}
	ctx, cancel := cs.waits.bound(ctx)
	defer cancel()
	now, ok, err := cs.catalog.Names.Find(ctx, c.desc().Ref())
	if err == nil {
		cs.waits.until = time.Time{}
	}
	switch {
	case err != nil && c.reader != nil:
		return errUnsure(c.desc().Name, ended(ctx, err))
	case err != nil:
		return errDoubt(c.desc().Name, ended(ctx, err))
	case !ok:
		return c.desc().Ref().Named(&engine.Error{Op: "append", Stream: c.desc().ID, Kind: engine.KindNoStream})
	case now.ID != c.desc().ID:
		return notClaimed(now)
	}
	if valid {
		c.named = period
	}
	return nil
}

// forAppend returns the claim for an append. With ids it may repeat what
// the claim has in doubt. Then an error must not say that nothing is in the stream,
// as those about a lost lease or a lost claim do.
func (cs *claims) forAppend(ctx context.Context, desc state.Desc, ids bool) (_ *claim, err error) {
	defer func() { countFailedAppend(cs.meter.node, err) }()
	if c := cs.byStream[desc.ID]; ids && c != nil && c.Valid() == 0 && engine.KindOf(c.Err()) != engine.KindNoStream {
		if err := cs.waits.decided(ctx, c); err != nil {
			return nil, err
		}
	}
	return cs.find(ctx, desc)
}

func notClaimed(desc state.Desc) error {
	return &engine.Error{Op: "append", Stream: desc.ID, Name: desc.Name, Kind: engine.KindNotClaimed}
}

// answered notes the outcome of an append, for lastval() and currval(), and returns its error. Any
// goroutine may call it.
func (cs *claims) answered(c *claim, r engine.AppendResult) error {
	if r.Err == nil {
		c.last.Store(int64(r.Last))
		cs.last.Store(c)
		c.mustReclaim.Store(false)
	}
	countAppend(cs.meter, c.desc().Name, r)
	return c.note(r.Err)
}

// lastEntry is the last entry_id that was appended to the stream with this OID, or to any if it is 0.
func (cs *claims) lastEntry(stream query.OID) (id int64, ok bool) {
	c := cs.last.Load()
	if !c.isOf(stream) {
		c = cs.byStream[replication.StreamID(stream-firstStreamOID)]
	}
	if c == nil || c.last.Load() == 0 {
		return 0, false
	}
	return c.last.Load(), true
}

// isOf reports whether c is the claim of the stream with this OID, or any claim if it is 0.
func (c *claim) isOf(stream query.OID) bool {
	return c != nil && (stream == 0 || streamOID(c.desc().ID) == stream)
}
