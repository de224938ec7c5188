package catalog

import (
	"context"
	"fmt"
	"slices"

	"github.com/walle-log/walle/replication"
)

// RecoverStream lets a stream that has lost a majority of its replicas for good go on with the copies of survivors. d is
// the stream as the caller has checked it. Entries that only other nodes have are lost, also if they were acknowledged.
func (c *Catalog) RecoverStream(ctx context.Context, d Desc, survivors []replication.NodeID) (Desc, error) {
	needs := Version6
	// The earlier kind of recovery compares no copies, so it is only for clusters in which an older release runs.
	older := len(c.runningOlder(c.Snapshot())) > 0
	if older && len(survivors) <= SurvivorsMax && Except(survivors, d.Config.Nodes()) == nil {
		needs = VersionPlacement
	}
	if err := c.upgradeWithoutLost(ctx, needs, "Recovery"); err != nil {
		return Desc{}, d.Ref().Named(err)
	}
	out, err := c.propose(ctx, "alter", &StreamRecovered{ID: d.ID, Named: d.Name, From: d.Config.Number, Survivors: survivors})
	if err == nil {
		out.Desc, err = c.AwaitRecovered(ctx, out.Desc)
	}
	return out.Desc, d.Ref().Named(err)
}

// Survivors finds the nodes that a statement names.
func (s *Snapshot) Survivors(names []string) (members []replication.NodeID, err error) {
	for _, name := range names {
		n, ok := s.Node(name)
		switch {
		case !ok:
			return nil, Invalid(fmt.Sprintf("There is no node %q.", name), s.NodesHint())
		case slices.Contains(members, n.ID):
			return nil, Invalid(fmt.Sprintf("Node %q is named twice.", name), "")
		}
		members = append(members, n.ID)
	}
	return members, nil
}
