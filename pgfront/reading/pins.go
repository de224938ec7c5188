package reading

import (
	"context"
	"slices"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/cut"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/replication"
)

// Pins holds the pins that a transaction keeps at REPEATABLE READ and SERIALIZABLE. Each pin fixes the range of one
// stream's entries that the transaction sees. A rollback to a savepoint does not undo the pins, because the client has
// seen the rows.
type Pins struct {
	reader   *Reader
	list     []*KeptPin
	byKey    map[pinKey]*KeptPin
	byName   map[string]replication.StreamID
	claimed  map[replication.StreamID]replication.EntryID // the tail_entry_id that CLAIM returned for each stream
	premises map[replication.StreamID]*keptPremises
	charge   memory.Charge

	cut    *cut.Cut
	pinner *pinner // the pinner of the statement that is adding pins
}

// pinBytes is about the memory of a kept pin.
const pinBytes = 512

// newPins returns the pins of a transaction that has read nothing yet.
func (rd *Reader) newPins() *Pins {
	ps := &Pins{reader: rd, byKey: make(map[pinKey]*KeptPin), byName: make(map[string]replication.StreamID),
		claimed: make(map[replication.StreamID]replication.EntryID), premises: make(map[replication.StreamID]*keptPremises)}
	ps.cut = cut.New(rd.Engine.Pins, func(ctx context.Context, list []*engine.Pin) ([]engine.End, error) {
		return ps.pinner.askAgain(ctx, list)
	})
	return ps
}

// All returns the pins in the order in which they were made.
func (ps *Pins) All() []*KeptPin { return ps.list }

// Of returns the pin at which reads of a stream end, or nil. ps may be nil.
func (ps *Pins) Of(stream replication.StreamID) *KeptPin {
	if ps == nil {
		return nil
	}
	return ps.byKey[pinKey{stream: stream}]
}

func (ps *Pins) keyOf(v *streamView) pinKey {
	return pinKey{stream: v.found.desc.ID, Local: ps.reader.Settings.ReadsLocal()}
}

// lacking returns the views whose streams the transaction has not pinned yet.
func (ps *Pins) lacking(views []*streamView) []*streamView {
	return slices.DeleteFunc(slices.Clone(views), func(v *streamView) bool { return ps.byKey[ps.keyOf(v)] != nil })
}

// pin assigns the transaction's pins to the views of a statement, and creates the pins that are missing.
func (ps *Pins) pin(ctx context.Context, views []*streamView) error {
	ps.pinner = ps.newPinner()
	if err := ps.advanceCut(ctx, views); err != nil {
		return err
	}
	if err := ps.pinLacking(ctx, views); err != nil {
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

// newPinner returns the pinner for a statement. Even the transaction's first pin must be confirmed by other nodes. All
// pins must show the same point in time. So if the first pin lagged, later pins would have to lag equally, and could
// hide the session's own writes.
func (ps *Pins) newPinner() *pinner {
	p := ps.reader.newPinner()
	if p.exact = ps.reader.Settings.Isolation() == settings.Serializable; !p.exact {
		p.askFurther()
	}
	return p
}

// advanceCut fails if a CLAIM has advanced a view's pin so far that it no longer shows the same point in time as the
// transaction's other pins.
func (ps *Pins) advanceCut(ctx context.Context, views []*streamView) error {
	rd := ps.reader
	for _, v := range views {
		kept := ps.byKey[ps.keyOf(v)]
		if kept == nil || kept.Local || ps.claimed[kept.stream] == 0 {
			continue
		}
		if unfit := ps.cut.Advance(ctx, kept.Pin); unfit != nil && !rd.acceptsSkew() {
			other := slices.IndexFunc(ps.list, func(p *KeptPin) bool { return p.stream != kept.stream })
			return rd.errUncut(ctx, unfit, ps.list[other].Name, kept.Name)
		}
	}
	return nil
}

// pinLacking makes pins for the views that have none yet. The new pins show the same point in time as each other and
// as the transaction's earlier pins.
func (ps *Pins) pinLacking(ctx context.Context, views []*streamView) error {
	rd, added := ps.reader, ps.lacking(views)
	for attempts := (cut.Attempts{}); ; {
		ps.cut.Begin()
		if err := ps.ask(ctx, views, added); err != nil {
			return err
		}
		// By now, a name may refer to a stream that is already pinned.
		if added = ps.lacking(views); len(added) == 0 || rd.Settings.ReadsLocal() {
			return nil
		}
		unfit := ps.cut.Fit(ctx, pinsOf(added), ps.least)
		if unfit == nil || (cut.DoubtOf(unfit) != "" && rd.acceptsSkew()) {
			return ps.checkPremisesOf(ctx, added)
		}
		if !attempts.AwaitNext(ctx, ps.cut, unfit) {
			first := added[0].desc.Name
			if len(ps.list) > 0 {
				first = ps.list[0].Name
			}
			return rd.errUncut(ctx, unfit, first, added[len(added)-1].desc.Name)
		}
	}
}

// ask pins some views at their streams' current ends. The parameter added lists those views, and the parameter views
// lists all views of the statement.
func (ps *Pins) ask(ctx context.Context, views, added []*streamView) error {
	if ps.pinner.level == engine.Linearizable { // a linearizable statement must confirm the names of all its streams
		added = views
	}
	if err := ps.pinner.pin(ctx, added); err != nil {
		return err
	}
	for _, v := range views {
		if err := ps.checkName(v); err != nil {
			return err
		}
		if err := ps.reader.Buffer.Decide(ctx, v.found); err != nil {
			return err
		}
	}
	return nil
}

func (ps *Pins) checkName(v *streamView) error {
	if before, ok := ps.byName[v.desc.Name]; ok && before != v.found.desc.ID {
		return ErrChanged(v.desc.Name, "was replaced by another of that name")
	}
	return nil
}

// keep returns the transaction's pin for a key. If there is none yet, it stores a copy of v's pin.
func (ps *Pins) keep(key pinKey, v *streamView) (*KeptPin, error) {
	ps.byName[v.desc.Name] = key.stream
	if ps.byKey[key] == nil {
		if err := ps.charge.Keep(ps.reader.Account, ps.charge.Bytes()+pinBytes); err != nil {
			return nil, err
		}
		p := &KeptPin{Pin: new(*v.pin), pinKey: key, Name: v.desc.Name}
		ps.list, ps.byKey[key] = append(ps.list, p), p
		if !key.Local && !key.Tail {
			ps.cut.Keep(p.Pin)
		}
	}
	return ps.byKey[key], nil
}

func (ps *Pins) checkPremisesOf(ctx context.Context, added []*streamView) error {
	for _, v := range added {
		if err := ps.checkKeptPremises(ctx, v); err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

// least returns the entry up to which the transaction must see a stream, even if it pins that stream later than
// others. If the transaction has buffered rows with ids, it must see all entries before them. Otherwise it must see
// up to the tail that its CLAIM returned.
func (ps *Pins) least(p *engine.Pin) replication.EntryID {
	if ps.reader.Buffer.Appends().To(p.Stream).First != 0 {
		return p.Commit
	}
	return ps.claimed[p.Stream]
}

// Advance moves the pins of a stream up to the tail that a CLAIM returns, since its client goes on to read up to there.
// ps may be nil.
func (ps *Pins) Advance(stream replication.StreamID, tail replication.EntryID) {
	if ps == nil {
		return
	}
	ps.claimed[stream] = tail
	for _, p := range ps.list {
		if p.stream == stream && !p.Tail && p.Commit < tail {
			p.Commit = tail
		}
	}
}
