package pgfront

import (
	"context"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/cut"
	"github.com/walle-log/walle/pgfront/hazard"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/replication"
)

// pins are those that a transaction keeps at REPEATABLE READ and SERIALIZABLE. No savepoint takes them back: the client
// has seen the rows.
type pins struct {
	session *session
	list    []*keptPin
	byKey   map[pinKey]*keptPin
	byName  map[string]replication.StreamID
	claimed map[replication.StreamID]replication.EntryID // the tails that CLAIM has returned

	cut    *cut.Cut
	pinner *pinner // of the statement that is adding pins
	skewed bool    // the client was told that the pins may show different times
}

// keptPins returns the pins of the transaction, or nil if each statement has its own.
func (s *session) keptPins() *pins {
	level := s.settings.Isolation()
	if (level != settings.RepeatableRead && level != settings.Serializable) || s.settings.ReadsAside() {
		return nil // a copy that is set aside never changes
	}
	if s.tx.pins == nil {
		s.tx.pins = newPins(s)
	}
	return s.tx.pins
}

func newPins(s *session) *pins {
	ps := &pins{session: s, byKey: make(map[pinKey]*keptPin), byName: make(map[string]replication.StreamID),
		claimed: make(map[replication.StreamID]replication.EntryID)}
	ps.cut = cut.New(s.server.cfg.Engine.Pins, func(ctx context.Context, list []*engine.Pin) ([]engine.End, error) {
		return ps.pinner.askAgain(ctx, list)
	})
	return ps
}

// of returns the pin at which reads of a stream end, or nil. ps may be nil.
func (ps *pins) of(stream replication.StreamID) *keptPin {
	if ps == nil {
		return nil
	}
	return ps.byKey[pinKey{stream: stream}]
}

func (ps *pins) keyOf(v *streamView) pinKey {
	return pinKey{stream: v.found.desc.ID, local: ps.session.settings.ReadsLocal()}
}

// lacking returns the views whose streams the transaction has not pinned yet.
func (ps *pins) lacking(views []*streamView) []*streamView {
	return slices.DeleteFunc(slices.Clone(views), func(v *streamView) bool { return ps.byKey[ps.keyOf(v)] != nil })
}

// pin gives the views of a statement the transaction's pins, and makes those that are missing.
func (ps *pins) pin(ctx context.Context, views []*streamView) error {
	s, asked := ps.session, ps.lacking(views)
	ps.pinner = s.newPinner()
	ps.pinner.exact = s.settings.Isolation() == settings.Serializable
	ps.pinner.insists = !ps.skewed && len(ps.list)+len(asked) > 1
	if ps.pinner.level == engine.Linearizable { // for their names
		asked = views
	}
	ps.cut.Exact = ps.pinner.exact
	ps.cut.Begin()
	if err := ps.pinner.pin(ctx, asked); err != nil {
		return err
	}
	for _, v := range views {
		if err := ps.checkName(v); err != nil {
			return err
		}
		if err := v.found.ownDecided(ctx); err != nil {
			return err
		}
	}
	if err := ps.fit(ctx, ps.lacking(asked)); err != nil {
		return err
	}
	for _, v := range views {
		kept, err := ps.keep(ps.keyOf(v), v)
		if err != nil {
			return err
		}
		v.kept, v.pin = kept, new(*kept.Pin)
	}
	return nil
}

func (ps *pins) checkName(v *streamView) error {
	if before, ok := ps.byName[v.desc.Name]; ok && before != v.found.desc.ID {
		return errChanged(v.desc.Name, "was replaced by another of that name")
	}
	return nil
}

// keep returns the pin with a key. If there is none yet, it takes that of v.
func (ps *pins) keep(key pinKey, v *streamView) (*keptPin, error) {
	ps.byName[v.desc.Name] = key.stream
	if ps.byKey[key] == nil {
		if err := ps.session.tx.note(ps.session.account, noteBytes); err != nil {
			return nil, err
		}
		p := &keptPin{Pin: new(*v.pin), pinKey: key, name: v.desc.Name}
		ps.list, ps.byKey[key] = append(ps.list, p), p
		if !key.local && !key.tail {
			ps.cut.Keep(p.Pin)
		}
	}
	return ps.byKey[key], nil
}

// fit makes new pins show the same time as each other, and as the earlier ones. A doubt is a hazard and no error,
// because postgres_fdw runs every join at REPEATABLE READ.
func (ps *pins) fit(ctx context.Context, added []*streamView) error {
	s := ps.session
	if len(added) == 0 || ps.skewed || s.settings.ReadsLocal() || ps.cut.Fit(ctx, pinsOf(added), ps.least) {
		return nil
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	first := added[0].desc.Name
	if len(ps.list) > 0 {
		first = ps.list[0].name
	}
	err := s.hazards.Check(hazard.SkewedSnapshot, pgerror.Newf(pgerrcode.Warning,
		"the transaction may see streams \"%s\" and \"%s\" at different instants", first, added[len(added)-1].desc.Name).
		WithDetail("They could not be cut at one time, so an entry may be seen without an earlier one of the other stream.").
		WithHint("Repeat the transaction, and read all its streams in its first query."))
	ps.skewed = err == nil
	return err
}

// least returns the entry up to which the transaction has to see a stream that it reads later than others. It needs all
// entries if it has appended rows that depend on them.
func (ps *pins) least(p *engine.Pin) replication.EntryID {
	if g := &ps.session.tx.group; !g.empty() && g.desc().ID == p.Stream {
		return p.Commit
	}
	return ps.claimed[p.Stream]
}

// advance moves the pins of a stream up to the tail that a CLAIM returns, since its client goes on to read up to there.
// ps may be nil.
func (ps *pins) advance(stream replication.StreamID, tail replication.EntryID) {
	if ps == nil {
		return
	}
	ps.claimed[stream] = tail
	for _, p := range ps.list {
		if p.stream == stream && !p.tail && p.Commit < tail {
			p.Commit = tail
			ps.cut.Moved()
		}
	}
}
