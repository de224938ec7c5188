package catalog

import (
	"context"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// RecoverStream lets a stream that has lost a majority of its replicas for good go on with the copies of survivors. d is
// the stream as the caller has checked it. Entries that only other nodes have are lost, also if they were acknowledged.
func (c *Catalog) RecoverStream(ctx context.Context, d state.Desc, survivors []replication.NodeID) (state.Desc, error) {
	needs := state.Version6
	// The earlier kind of recovery compares no copies, so it is only for clusters in which an older release runs.
	older := len(c.runningOlder(c.Snapshot())) > 0
	if older && len(survivors) <= state.SurvivorsMax && state.Except(survivors, d.Config.Nodes()) == nil {
		needs = state.VersionPlacement
	}
	if err := c.upgradeWithoutLost(ctx, needs, "Recovery"); err != nil {
		return state.Desc{}, d.Ref().Named(err)
	}
	out, err := c.propose(ctx, "alter", &state.StreamRecovered{ID: d.ID, Named: d.Name, From: d.Config.Number, Survivors: survivors})
	if err == nil {
		out.Desc, err = c.AwaitRecovered(ctx, out.Desc)
	}
	return out.Desc, d.Ref().Named(err)
}
