package reading

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/query/relation"
)

// pinner finds out which streams some names mean, and pins them.
type pinner struct {
	reader  *Reader
	level   engine.Consistency
	renames bool // names are compared with the catalog, even if their streams still exist
	insists bool // a majority is asked where the level would do without one
	exact   bool // it is always asked, and must answer

	views       []*streamView // that were pinned last
	unanswered  error         // of askAgain, if no majority has answered
	unconfirmed bool          // the last ends lack a majority for some stream
}

func (rd *Reader) newPinner() *pinner {
	level := rd.Consistency()
	return &pinner{reader: rd, level: level, renames: level != engine.Recent}
}

// hostTimeout is how long a new stream may take to be known to the member that it
// is read from.
const hostTimeout = 2 * time.Second

// pin gives each view its stream and a pin. This node may be behind, so a name can mean another stream than was planned.
// The plan fits that one too, if it has the same columns.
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

// meant returns the stream that has the name of r now, which mostly is r. With ask, it does not rely on this node's
// catalog: only a fresh one can tell why the members have no replicas.
func (r *Stream) meant(ctx context.Context, ask bool) (_ *Stream, err error) {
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
	now.Schema = r.desc.Schema // the columns of the plan: more may have been added
	other := r.reader.Stream(now)
	return other, other.Authorize()
}

// pinFound pins the streams that the views have, whatever their names are by now.
func (p *pinner) pinFound(ctx context.Context, views []*streamView) error {
	for {
		pins, err := p.take(ctx, views)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(pins, func(pin *engine.Pin) bool { return pin.Check() != nil }) { // or it was just recovered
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
	pins, streams := make([]*engine.Pin, len(views)), make([]state.Desc, len(views))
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
	node := p.reader.Node
	ends, err := node.Catalog.Names.Ends(ctx, p.level, streams...)
	for i := range ends {
		if wanted := p.exact || (p.insists && !ends[i].Confirmed); !wanted || p.level == engine.Linearizable {
			continue
		}
		switch b, err := node.Engine.Latest(ctx, streams[i].ID, streams[i].Config); {
		case err == nil:
			ends[i] = engine.End{Bounds: b, Confirmed: true}
		case p.exact || engine.KindOf(err) != engine.KindNoQuorum:
			return nil, err
		default: // REPEATABLE READ works without a majority, and need not wait for one again
			p.insists = false
		}
	}
	p.unconfirmed = slices.ContainsFunc(ends, func(end engine.End) bool { return !end.Confirmed })
	return ends, err
}

// askAgain is a cut.Ask. It fails after a rename, for the reason that pin gives.
func (p *pinner) askAgain(ctx context.Context, pins []*engine.Pin) ([]engine.End, error) {
	c, streams := p.reader.Catalog, make([]state.Desc, len(pins))
	for i, pin := range pins {
		var exists bool
		if streams[i], exists = c.Snapshot().StreamByID(pin.Stream); !exists {
			return nil, &engine.Error{Op: "read", Stream: pin.Stream, Kind: engine.KindNoStream}
		}
	}
	ends, err := p.ends(ctx, streams)
	if engine.KindOf(err) == engine.KindNoQuorum {
		p.unanswered = err
	}
	for _, v := range p.views {
		if now, _ := c.Snapshot().StreamByID(v.pin.Stream); p.renames && now.Named != v.found.desc.Named {
			return nil, &engine.Error{Op: "read", Name: v.desc.Name, Kind: engine.KindNoStream}
		}
	}
	for _, pin := range pins {
		err = cmp.Or(err, pin.Check())
	}
	return ends, err
}

// errSkewed is the warning for a statement or a transaction whose cut is in doubt. Its hint goes by the cause.
func (p *pinner) errSkewed(reader, first, last string) *pgerror.Error {
	hint := "Repeat the " + reader + ". If that does not help, check the nodes' clocks with walle status."
	switch {
	case p.unconfirmed && p.reader.Consistency() == engine.Recent:
		hint = "No majority of the replicas has answered nearby. Set read_consistency to 'default', or read on another node."
	case p.unconfirmed:
		hint = "This node reaches no majority of the replicas. Read on another node, or start those that are down."
	case first != p.views[0].desc.Name:
		hint = "Repeat the transaction, and read all its streams in its first query."
	}
	return pgerror.Newf(pgerrcode.Warning, "the %s may see streams \"%s\" and \"%s\" at different instants", reader, first, last).
		WithDetail("They could not be cut at one time, so an entry may be seen without an earlier one of the other stream.").
		WithHint("%s", hint)
}
