package catalog

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
)

// search gives names to the streams of which this node has a copy, and which s has lost. It reports whether that is
// done. A copy without entries counts too: its terms are fencing tokens, and a new stream would issue them again.
func (c *Catalog) search(ctx context.Context, s *state.Snapshot) (done bool) {
	undone := cmp.Or(c.undone.Load(), s)
	for _, id := range slices.Sorted(slices.Values(c.cfg.Engine.Stored())) {
		var was *state.Desc
		if d, ok := undone.StreamByID(id); ok {
			was = &d
		}
		news := s.MayHaveLost(id) || was != nil && s.Undescribed(id)
		if !news || !slices.ContainsFunc(c.cfg.Engine.Copies(id, false), engine.Copy.Usable) {
			continue
		}
		switch out, err := c.propose(ctx, "create", &state.StreamFound{ID: id, Node: c.cfg.Self.ID, Was: was}); {
		case err == nil:
			c.cfg.Logger.Warn("the recovered catalog had lost a stream, which is added again", "stream", out.Desc.Name)
		case err != error(state.ErrMovedOn) && engine.KindOf(err) != engine.KindExists:
			return false
		}
	}
	c.dropUndone()
	if !slices.Contains(s.Unsearched(), c.cfg.Self.ID) {
		return true
	}
	_, err := c.propose(ctx, "alter", &state.NodeSearched{Node: c.cfg.Self.ID, Unseen: s.SkippedIDs()})
	return err == nil
}

// awaitRemaining returns once all remaining nodes have followed a recovery of the catalog. Until then no stream may be
// dropped, because it is not known which have entries. Nor may one be created: if the catalog is recovered again, from a node
// that has missed this recovery, the same ids are given out again.
func (c *Catalog) awaitRemaining(ctx context.Context) error {
	for late := time.After(gatherPatience); ; {
		replaced, s := c.Watch(), c.Snapshot()
		d, waits := s.AwaitsRemaining()
		if !waits {
			return nil
		}
		select {
		case <-replaced:
		case <-late:
			return &engine.Error{Op: "read", Kind: engine.KindNoQuorum, Stream: d.ID, Name: d.Name, Detail: c.RecoveringDetail(s, d), Hint: state.HintRecovering}
		case <-ctx.Done():
			return c.ended(ctx, "read")
		}
	}
}
