package reading

import (
	"context"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/cut"
	"github.com/walle-log/walle/pgfront/hazard"
	"github.com/walle-log/walle/pgfront/query/relation"
	"github.com/walle-log/walle/replication"
)

// snapshot is what one execution of a statement sees. A statement may read a stream many times, and a cursor may do so
// for hours: each read must find the same stream with the same rows.
type snapshot struct {
	growing bool // the statement has a tail, and what that is joined with must keep up with it
	views   map[replication.StreamID]*streamView
	pages   map[*streamPages]*streamPages // the execution's copy of each that is planned
}

// Snapshot pins the streams among the relations of a statement that begins.
func (rd *Reader) Snapshot(ctx context.Context, tables []relation.Relation, growing bool) (relation.Snapshot, error) {
	sn := &snapshot{growing: growing, views: make(map[replication.StreamID]*streamView)}
	var views []*streamView
	for _, rel := range tables {
		if r, ok := maybeStream(rel); ok && sn.views[r.desc.ID] == nil {
			v := r.newView()
			v.growing = growing
			sn.views[r.desc.ID], views = v, append(views, v)
		}
	}
	err := rd.pinViews(ctx, views)
	if engine.KindOf(err) == engine.KindNoQuorum {
		err = rd.pinReachable(ctx, views, err)
	}
	if err == nil {
		rd.warnIfCutOff(views...)
	}
	return sn, err
}

// pinReachable leaves out the streams without a majority, which fail only when they are read. The statement may not need
// them, as in a branch that its parameters rule out. failure is that of all views together.
func (rd *Reader) pinReachable(ctx context.Context, views []*streamView, failure error) error {
	if len(views) == 1 {
		views[0].failure = failure
		return nil
	}
	streams, failures := make([]state.Desc, len(views)), make([]error, len(views))
	for i, v := range views {
		streams[i] = v.found.desc
	}
	if !rd.Settings.ReadsLocal() { // so that they do not wait one after the other
		_, failures = rd.findEnds(ctx, rd.Consistency(), streams)
	}
	var reachable []*streamView
	for i, v := range views {
		v.failure = failures[i]
		if engine.KindOf(v.failure) != engine.KindNoQuorum {
			v.failure = rd.newPinner().pin(ctx, []*streamView{v})
		}
		if v.failure == nil {
			reachable = append(reachable, v)
		}
	}
	return rd.pinViews(ctx, reachable)
}

func (rd *Reader) pinViews(ctx context.Context, views []*streamView) error {
	if rd.Transaction.SeesNothing || len(views) == 0 {
		for _, v := range views {
			v.pin = &engine.Pin{End: engine.End{Bounds: engine.Bounds{First: 1}}}
		}
		return nil
	}
	if kept := rd.keptPins(); kept != nil {
		return kept.pin(ctx, views)
	}
	p := rd.newPinner()
	if len(views) == 1 || views[0].growing || rd.Settings.ReadsLocal() {
		return p.pin(ctx, views)
	}
	return p.pinTogether(ctx, views)
}

// pinTogether pins the streams of a statement at READ COMMITTED, and cuts them at one time.
func (p *pinner) pinTogether(ctx context.Context, views []*streamView) error {
	c := cut.New(p.reader.Engine.Pins, p.askAgain)
	c.Begin()
	if err := p.pin(ctx, views); err != nil {
		return err
	}
	pins := pinsOf(views)
	if c.IsQuiet(ctx, pins) {
		return nil
	}
	p.askFurther()
	switch err := c.Fit(ctx, pins, nil); {
	case p.level == engine.Linearizable && p.unanswered != nil:
		return p.unanswered
	case err != nil && ctx.Err() == nil:
		// Even a strict session is only warned. The result is right for streams that do not depend on each other, and
		// released programs rely on getting it without a majority.
		p.reader.Hazards.Warn(hazard.SkewedSnapshot, p.reader.errSkewed(err, "statement", views[0].desc.Name, views[len(views)-1].desc.Name))
	}
	return context.Cause(ctx)
}

// View is relation.Snapshot's.
func (sn *snapshot) View(rel relation.Relation) relation.Relation {
	if planned, ok := rel.(*streamPages); ok {
		return sn.pagesOf(planned)
	}
	r, ok := maybeStream(rel)
	if !ok {
		return rel
	}
	v := sn.views[r.desc.ID]
	if v == nil { // of a tail
		return r.newView()
	}
	if !v.desc.Schema.Equal(r.desc.Schema) { // the columns have changed while the statement was planned
		v = new(*v)
		v.failure = ErrColumnsChanged(r.desc.Name)
	}
	return v
}

func (sn *snapshot) pagesOf(planned *streamPages) *streamPages {
	if sn.growing {
		return new(*planned)
	}
	if sn.pages == nil {
		sn.pages = make(map[*streamPages]*streamPages)
	}
	if sn.pages[planned] == nil {
		sn.pages[planned] = new(*planned)
	}
	return sn.pages[planned]
}

func maybeStream(rel relation.Relation) (*Stream, bool) {
	if r, ok := rel.(interface{ stream() *Stream }); ok {
		return r.stream(), true
	}
	return nil, false
}
