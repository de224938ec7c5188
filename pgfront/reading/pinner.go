package reading

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/query/relation"
)

// pinner resolves the names of a statement's streams, and pins those streams.
type pinner struct {
	reader  *Reader
	level   engine.Consistency
	renames bool // check names against the catalog, even if the planned streams still exist
	exact   bool // always require an answer from a majority, whatever the level

	views []*streamView // the views that were pinned last
}

func (rd *Reader) newPinner() *pinner {
	level := rd.Consistency()
	return &pinner{reader: rd, level: level, renames: level != engine.Recent}
}

// hostTimeout is how long a read waits for a member to learn of a newly created stream.
const hostTimeout = 2 * time.Second

// pin finds the stream of each view, and pins that stream. This node's catalog may lag, so a name may turn out to mean
// a different stream than the planned one. The plan still works if that stream has the same columns.
//
// The names are compared after the streams' ends are known. Otherwise:
//
//  1. The name x is found to mean stream 7.
//  2. x is renamed to y, which others claim and append to.
//  3. The read asks how far stream 7 goes, and shows what was appended to y.
func (p *pinner) pin(ctx context.Context, views []*streamView) error {
	for began := time.Now(); ; {
		failure := p.pinFound(ctx, views)
		gone := engine.KindOf(failure) == engine.KindNoStream
		if p.reader.Settings.ReadsLocal() || (!gone && !p.renames) {
			return failure
		}
		again := gone && time.Since(began) < hostTimeout
		for _, v := range views {
			now, err := v.found.meant(ctx, gone)
			if err != nil {
				return err
			}
			again, v.found = again || now != v.found, now
		}
		if !again {
			return failure
		}
	}
}

// meant returns the stream that now has r's name, which is usually r itself. If the parameter ask is true, meant
// refreshes the catalog first, because only a fresh catalog can explain why the members have no replica of r.
func (r *Stream) meant(ctx context.Context, ask bool) (_ *Stream, err error) {
	if r.reader.Buffer.IsDrafted(r.desc.ID) { // the transaction fails if another transaction changes the table
		return r, nil
	}
	c := r.reader.Catalog
	now, ok := c.Snapshot().Stream(r.desc.Name)
	if ask {
		now, ok, err = c.Fresh(ctx, r.desc.Name)
	}
	switch {
	case err != nil:
		return nil, err
	case ok && now.ID == r.desc.ID && now.Named == r.desc.Named:
		return r, nil
	case !ok || !r.reader.Access.Sees(&now):
		return nil, &engine.Error{Op: "read", Name: r.desc.Name, Kind: engine.KindNoStream}
	case now.ID != r.desc.ID && !now.Schema.Equal(r.desc.Schema):
		return nil, ErrColumnsChanged(r.desc.Name)
	}
	// Keep the columns that the plan was made with, although the stream may have gained more since.
	now.Schema, now.Mark = r.desc.Schema, r.desc.Mark
	other := r.reader.Stream(now)
	return other, other.Authorize()
}

// pinFound pins the views' streams by id, without checking whether they still have their names.
func (p *pinner) pinFound(ctx context.Context, views []*streamView) error {
	for {
		pins, err := p.take(ctx, views)
		if err != nil {
			return err
		}
		// A pin is invalid if its stream was just recovered.
		if !slices.ContainsFunc(pins, func(pin *engine.Pin) bool { return pin.Check() != nil }) {
			for i, v := range views {
				v.pin = pins[i]
			}
			p.views = views
			return nil
		}
	}
}

func (p *pinner) take(ctx context.Context, views []*streamView) (_ []*engine.Pin, err error) {
	all, local := p.reader.Engine.Pins, p.reader.Settings.ReadsLocal()
	var one [1]state.Desc // keep this array off the heap, where it would be the largest allocation of a look-up
	pins, streams := make([]*engine.Pin, len(views)), one[:]
	if len(views) != 1 {
		streams = make([]state.Desc, len(views))
	}
	for i, v := range views {
		r := v.found
		if !local {
			pins[i], streams[i] = all.Begin(r.desc.ID, r.desc.Config), r.desc
		}
		if err = r.ready(ctx); err == nil && local {
			pins[i], err = all.Take(ctx, r.request(relation.ScanSpec{Entries: relation.FullSpan()}, nil))
		}
		if err != nil {
			return nil, err
		}
	}
	if local {
		return pins, nil
	}
	ends, err := p.ends(ctx, streams)
	for i, end := range ends {
		all.Fix(pins[i], end)
		if !p.exact {
			p.reader.Readers.Note(&streams[i], p.level, end)
		}
	}
	return pins, err
}

// ready waits until the stream can be read.
func (r *Stream) ready(ctx context.Context) error {
	if err := r.MayStill(); err != nil {
		return err
	}
	if err := r.reader.Buffer.Decide(ctx, r); err != nil || r.reader.Settings.ReadsAside() {
		return err
	}
	return r.reader.gathered(ctx, r.desc.ID)
}

func (p *pinner) ends(ctx context.Context, streams []state.Desc) ([]engine.End, error) {
	ends, err := p.reader.Catalog.Names.Ends(ctx, p.level, streams...)
	if err != nil || !p.exact || p.level == engine.Linearizable {
		return ends, err
	}
	ends, errs := p.reader.findEnds(ctx, engine.Linearizable, streams)
	if err := cmp.Or(errs...); err != nil {
		return nil, err
	}
	return ends, nil
}

// findEnds asks where each stream ends, and returns one result or error per stream. It does not confirm names.
func (n *Node) findEnds(ctx context.Context, level engine.Consistency, streams []state.Desc) ([]engine.End, []error) {
	targets := make([]engine.Target, len(streams))
	for i := range streams {
		targets[i] = engine.Target{Stream: streams[i].ID, Config: streams[i].Config}
	}
	return engine.AwaitAll(ctx, n.Engine.Ends.Ask(level, targets...))
}

// askFurther raises the consistency level to at least Nearby, so that the read asks other nodes in its region. A
// consistent read of several streams (see package cut) needs that, because the ends that this node knows on its own lag
// by different amounts.
func (p *pinner) askFurther() { p.level = max(p.level, engine.Nearby) }

// askAgain implements cut.Ask. It fails if a stream was renamed, for the reason given at pinner.pin.
func (p *pinner) askAgain(ctx context.Context, pins []*engine.Pin) ([]engine.End, error) {
	c, streams := p.reader.Catalog, make([]state.Desc, len(pins))
	for i, pin := range pins {
		var exists bool
		if streams[i], exists = c.Snapshot().StreamByID(pin.Stream); !exists {
			return nil, &engine.Error{Op: "read", Stream: pin.Stream, Kind: engine.KindNoStream}
		}
	}
	ends, err := p.ends(ctx, streams)
	for _, v := range p.views {
		now, _ := c.Snapshot().StreamByID(v.pin.Stream)
		if p.renames && now.Named != v.found.desc.Named && !p.reader.Buffer.IsDrafted(now.ID) {
			return nil, &engine.Error{Op: "read", Name: v.desc.Name, Kind: engine.KindNoStream}
		}
	}
	for _, pin := range pins {
		err = cmp.Or(err, pin.Check())
	}
	return ends, err
}
