package recovery

import (
	"cmp"
	"context"
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
)

// search adds the streams to the catalog that s has lost, and of which this node has a copy. It reports whether
// that is done. A copy without entries counts too: its terms are fencing tokens, and a new stream would issue them
// again.
func (r *Recoverer) search(ctx context.Context, s *state.Snapshot) (done bool) {
	undone := cmp.Or(r.cfg.Catalog.Undone.Snapshot(), s)
	for _, id := range slices.Sorted(slices.Values(r.cfg.Engine.Stored())) {
		var was *state.Desc
		if d, ok := undone.StreamByID(id); ok {
			was = &d
		}
		missing := s.MayHaveLost(id) || was != nil && s.Undescribed(id)
		if !missing || !slices.ContainsFunc(r.cfg.Engine.Copies(id, false), engine.Copy.Usable) {
			continue
		}
		switch out, err := r.cfg.Catalog.Propose(ctx, "create", &state.StreamFound{ID: id, Node: r.cfg.Self, Was: was}); {
		case err == nil:
			r.cfg.Logger.Warn("the recovered catalog had lost a stream, which is added again", "stream", out.Desc.Name)
		case err != error(state.ErrMovedOn) && engine.KindOf(err) != engine.KindExists:
			return false
		}
	}
	r.cfg.Catalog.Undone.Drop()
	if !slices.Contains(s.Unsearched(), r.cfg.Self) {
		return true
	}
	_, err := r.cfg.Catalog.Propose(ctx, "alter", &state.NodeSearched{Node: r.cfg.Self, Unseen: s.SkippedIDs()})
	return err == nil
}
