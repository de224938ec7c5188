package session

import (
	"context"
	"maps"
	"math/bits"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/claiming"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// Claims holds the streams and consumers that a session has claimed. It also implements claiming.Session for the
// embedded Set. claim_end.go has the messages that the client gets when a claim ends.
type Claims struct {
	*claiming.Set[*Claim]
	meter    *Meter
	waits    *quorumWaits
	notice   func(severity string, e *pgerror.Error) // sends a notice to the session's client
	last     atomic.Pointer[Claim]                   // the claim that appended most recently
	consumes bool                                    // the session has claimed or read a consumer at some time

	// lastIDs has the session's last entry in each stream that it has claimed at some time; 0 if there is none.
	lastIDs map[replication.StreamID]*atomic.Int64
}

// NoteConsumer notes that the session reads a consumer. From then on the session watches for pipelined requests, so
// that it can refuse an ACK that the client has sent before it knew of an error: see pipeline.go.
func (cs *Claims) NoteConsumer() { cs.consumes = true }

// AwaitAppends implements claiming.Session.
func (cs *Claims) AwaitAppends(ctx context.Context) error { return cs.waits.box.AwaitAppends(ctx) }

// AwaitMajority implements claiming.Session.
func (cs *Claims) AwaitMajority(ctx context.Context, c *claiming.Claim, ask func(context.Context) error) error {
	ctx, cancel := cs.waits.bound(ctx)
	defer cancel()
	switch err := ask(ctx); {
	case err == nil:
		cs.waits.until = time.Time{}
		return nil
	case c.Desc().Consumer != nil:
		return failure.ErrUnsure(c.Desc().Name, failure.Ended(ctx, err))
	default:
		return failure.ErrDoubt(c.Desc().Name, failure.Ended(ctx, err))
	}
}

// ForAppend returns the claim to use for an append. The parameter ids means that the rows have explicit entry ids, so
// they may be a retry of appends whose outcome is still unknown. In that case ForAppend first waits for the outcome,
// because the errors for a lost lease or claim would wrongly promise that the rows are not in the stream.
func (cs *Claims) ForAppend(ctx context.Context, desc state.Desc, ids bool) (_ *Claim, err error) {
	defer func() { countFailedAppend(cs.meter.node, err) }()
	if c := cs.Get(desc.ID); ids && c != nil && c.Valid() == 0 && engine.KindOf(c.Err()) != engine.KindNoStream {
		if err := cs.waits.decided(ctx, c); err != nil {
			return nil, err
		}
	}
	return cs.Find(ctx, desc)
}

// answered notes the outcome of an append, for lastval() and currval(), and returns its error. Any
// goroutine may call it.
func (cs *Claims) answered(c *Claim, r engine.AppendResult) error {
	if r.Err == nil {
		c.last.Store(int64(r.Last))
		cs.last.Store(c)
		c.NoteSuccess()
	}
	countAppend(cs.meter, c.Desc().Name, r)
	return c.Note(r.Err)
}

// lastIDOf returns the element of lastIDs for a stream that is being claimed.
func (cs *Claims) lastIDOf(stream replication.StreamID, known *state.Snapshot) *atomic.Int64 {
	if last := cs.lastIDs[stream]; last != nil {
		return last
	}
	if cs.lastIDs == nil {
		cs.lastIDs = make(map[replication.StreamID]*atomic.Int64)
	}
	if bits.OnesCount(uint(len(cs.lastIDs))) == 1 { // dropped streams are forgotten whenever the map has doubled
		maps.DeleteFunc(cs.lastIDs, func(id replication.StreamID, _ *atomic.Int64) bool { return !known.Has(id) })
	}
	cs.lastIDs[stream] = new(atomic.Int64)
	return cs.lastIDs[stream]
}

// lastEntry returns the last entry_id that the session appended to a stream. If stream is 0, it covers all streams.
func (cs *Claims) lastEntry(stream replication.StreamID) (id int64, ok bool) {
	last := cs.lastIDs[stream]
	if c := cs.last.Load(); stream == 0 && c != nil {
		last = c.last
	}
	if last != nil {
		id = last.Load()
	}
	return id, id != 0
}
