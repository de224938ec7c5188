package mover

import (
	"context"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
)

// closeBackfill proposes to end the phase Backfilling once all members have every entry. It reports whether this node
// has nothing more to do for that phase in this configuration.
func (m *Mover) closeBackfill(ctx context.Context, p *change, d state.Desc, r reports) (done bool) {
	switch {
	case !d.Config.Has(m.cfg.Self):
		return true
	case !m.findPoint(ctx, p, d) || !m.ourTurn(p, d.Config):
	case len(d.Config.Members) < d.Recovery.TargetReplicas && d.Backfill.Former != nil:
		return true // the former copies are needed until the stream has more members
	case d.Config.Complete(r, p.point):
		sources := m.cfg.Catalog.Snapshot().Sources(d)
		hasSources := !d.Backfill.Guessed && len(sources.Former)+len(sources.Lost) > 0
		if hasSources && !m.cfg.Engine.Verifier.MembersVerified(ctx, d.ID, d.Config) {
			return false // keep the former copies: the members may need them to repair damaged entries
		}
		_, err := m.cfg.Catalog.Propose(ctx, "alter", &state.StreamBackfilled{ID: d.ID, From: d.Config.Number})
		return err == nil
	case r.needTerm(d.Config):
		m.startTerm(ctx, d)
	}
	return false
}

// releaseCopy sets this node's replica aside if the node is no longer a member, and deletes a copy that the members do
// not need. The engine asks the members itself before it deletes. It reports whether nothing is left to do.
func (m *Mover) releaseCopy(ctx context.Context, p *change, d state.Desc) (done bool) {
	e := m.cfg.Engine
	if e.Upkeep.IsOverdue(d.ID) {
		return false // the disk hangs
	}
	if !d.Config.Has(m.cfg.Self) && (e.Replicas.Leave(d.ID, d.Config) != nil || e.Upkeep.IsOverdue(d.ID)) {
		return false // the node is stopping, or the copy is not set aside yet
	}
	if !e.Replicas.HasCopy(d.ID) {
		return true
	}
	if !m.findPoint(ctx, p, d) {
		return false
	}
	members := engine.Successors{Config: d.Config, Point: p.point, Replicas: d.Recovery.TargetReplicas}
	done, err := e.Replicas.DeleteCopied(ctx, d.ID, members)
	if err != nil && ctx.Err() == nil {
		m.cfg.Logger.Debug("a copy that is set aside is not deleted yet", "stream", d.Name, "reason", err)
	}
	return done
}
