package catalog

import (
	"context"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// finish does what is left once a term has served among the new members alone, and reports whether that is done.
func (m *mover) finish(ctx context.Context, seen *progress, d state.Desc, reports map[replication.NodeID]replication.Report) (done bool) {
	c, e := m.catalog, m.catalog.cfg.Engine
	if !d.Config.Has(c.cfg.Self.ID) && e.Leave(d.ID, d.Config) != nil {
		return false // the node stops
	}
	closes := d.Backfill.Open && d.Config.Has(c.cfg.Self.ID)
	if !closes && !e.Keeps(d.ID) {
		return true
	}
	if !seen.served && !m.findPoint(ctx, seen, d) {
		return false
	}
	if m.ourTurn(seen, d.Config) && closes {
		closes = !m.closeBackfill(ctx, seen, d, reports)
	}
	settled, err := e.DeleteCopied(ctx, d.ID, engine.Successors{Config: d.Config, Point: seen.point, Replicas: d.Recovery.TargetReplicas})
	if err != nil && ctx.Err() == nil {
		c.cfg.Logger.Debug("a copy that is set aside is not deleted yet", "stream", d.Name, "reason", err)
	}
	return settled && !closes
}

// closeBackfill closes the Backfill of d if all members are complete, and reports whether nothing is left to do
// in this configuration.
func (m *mover) closeBackfill(ctx context.Context, seen *progress, d state.Desc, reports map[replication.NodeID]replication.Report) (done bool) {
	switch {
	case len(d.Config.Members) < d.Recovery.TargetReplicas && d.Backfill.Former != nil:
		return true // those copies are needed until the stream has more members
	case d.Config.Complete(reports, seen.point):
		copies := m.catalog.Snapshot().Sources(d)
		kept := !d.Backfill.Guessed && len(copies.Former)+len(copies.Lost) > 0
		if kept && !m.catalog.cfg.Engine.Vouched(ctx, d.ID, d.Config) {
			return false // damaged entries are fetched from those copies
		}
		_, err := m.catalog.propose(ctx, "alter", &state.StreamBackfilled{ID: d.ID, From: d.Config.Number})
		return err == nil
	case !leased(reports) && behind(reports, d.Config.Recovered):
		// The others take a survivor that has missed the first claim for void, and do not let it catch up.
		m.settle(ctx, d)
	}
	return false
}

// behind reports whether a replica has promised no term in a configuration, or a later one.
func behind(reports map[replication.NodeID]replication.Report, number replication.ConfigNumber) bool {
	for _, r := range reports {
		if r.Config < number {
			return true
		}
	}
	return false
}
