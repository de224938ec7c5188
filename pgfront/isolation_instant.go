package pgfront

import (
	"context"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/hazard"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/settings"
)

// Streams share no order, so a transaction cannot pin a second stream as it was when the first one was pinned:
//
//  1. The transaction pins orders.
//  2. An order is appended, and then its payment.
//  3. The transaction pins payments, and finds a payment without its order.
//
// But it can tell afterwards. If the new pin has all acknowledged entries, and the other streams still end at their pins,
// then all pins show the same instant. Otherwise the read is a hazard. It is no error, because postgres_fdw runs every
// join at REPEATABLE READ.

// comparedMax is how many streams a transaction compares. Each new pin costs a round trip for every earlier one.
const comparedMax = 64

// fixesCommitted reports whether reads of committed entries end at the pin.
func (k pinKey) fixesCommitted() bool { return !k.local && !k.tail }

// comparedWith returns the pins that have to show the same instant as a new one.
func (ps *pins) comparedWith(key pinKey) []*pin {
	if ps.skewed || !key.fixesCommitted() {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(ps.list), func(p *pin) bool { return !p.fixesCommitted() })
}

// catchUp lets a new pin of r have all acknowledged entries, if it needs them. It reports whether it has done so.
func (ps *pins) catchUp(ctx context.Context, r *streamRelation, key pinKey) (current bool, err error) {
	s := r.session
	serializable := s.settings.Isolation() == settings.Serializable
	switch {
	case r.linearizable():
		return true, nil
	case ps.byKey[key] != nil, !key.fixesCommitted(), !serializable && len(ps.comparedWith(key)) == 0:
		return false, nil
	}
	_, err = s.server.cfg.Engine.ReadPoint(ctx, r.desc.ID, r.desc.Config)
	if !serializable && engine.KindOf(err) == engine.KindNoQuorum { // REPEATABLE READ works without a majority
		return false, nil
	}
	return err == nil, err
}

// checkInstant raises a hazard unless a new pin shows the same instant as the others. current is that of catchUp.
func (ps *pins) checkInstant(ctx context.Context, s *session, added *pin, current bool) error {
	others := ps.comparedWith(added.pinKey)
	for _, other := range others {
		if current && len(others) < comparedMax && other.isCurrent(ctx, s) {
			continue
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		err := s.hazards.Check(hazard.SkewedSnapshot, pgerror.Newf(pgerrcode.Warning,
			"the transaction may see streams \"%s\" and \"%s\" at different instants", other.name, added.name).
			WithDetail("Each stream is fixed at its first read, so an entry may be seen without an earlier one of the other stream.").
			WithHint("Repeat the transaction, or use READ COMMITTED and read each stream up to a known entry_id."))
		ps.skewed = err == nil
		return err
	}
	return nil
}

// isCurrent reports whether the stream is known to have no acknowledged entry beyond the pin.
func (p *pin) isCurrent(ctx context.Context, s *session) bool {
	desc, ok := s.server.cfg.Catalog.Snapshot().StreamByID(p.stream)
	if !ok {
		return false
	}
	end, err := s.server.cfg.Engine.ReadPoint(ctx, desc.ID, desc.Config)
	return err == nil && end <= p.Commit
}
