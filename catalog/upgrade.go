package catalog

import (
	"context"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/replication"
)

// The cluster version of a catalog may be below state.VersionOldest, because the catalog is new or was written by an
// earlier release. Its saved form then cannot store what later versions add. So until the version has risen, nodes
// only announce themselves, and serve no clients.
//
// The version rises in the usual way, when all nodes have announced that they support it. If a node is not running,
// another node vouches for it, by announcing that support on its behalf. The announcement is true for any release
// with which the node can come back, because the network refuses older ones. Vouching needs no new kind of entry, so
// the folds of all releases agree.

// AwaitOldest returns once this node's snapshot has at least state.VersionOldest.
func (c *Catalog) AwaitOldest(ctx context.Context) error {
	for replaced := c.Watch(); c.Snapshot().ClusterVersion() < state.VersionOldest; replaced = c.Watch() {
		select {
		case <-replaced:
		case <-ctx.Done():
			return c.ended(ctx, "check")
		}
	}
	return nil
}

// vouchAfter is how long nodes get to announce themselves before another node vouches for them.
const vouchAfter = 5 * time.Second

// upgrade vouches for absent nodes until the cluster has reached state.VersionOldest. It always checks a fresh
// catalog, because a recovery may have lowered the version since the catalog was saved.
func (c *Catalog) upgrade(ctx context.Context) {
	for backoff.Sleep(ctx, vouchAfter) {
		s, err := c.Refresh(ctx)
		switch {
		case err == nil && s.ClusterVersion() >= state.VersionOldest:
			return
		case err == nil:
			c.vouchForAbsent(ctx, s)
		case c.Snapshot().ClusterVersion() < state.VersionOldest && ctx.Err() == nil:
			c.cfg.Logger.Warn("this node serves once a majority of the nodes with the catalog runs this release. "+
				"If that is lost for good, use walle recover", "cluster_version", c.Snapshot().ClusterVersion())
		}
	}
}

// vouchForAbsent announces state.VersionOldest on behalf of the nodes that keep the cluster version down. It does
// nothing if one of those nodes is running: that node may still be writing to the archive, or an operator may be
// holding its version on purpose.
func (c *Catalog) vouchForAbsent(ctx context.Context, s *state.Snapshot) {
	older := s.OlderThan(state.VersionOldest)
	running := slices.DeleteFunc(slices.Clone(older), func(n replication.NodeID) bool { return !c.cfg.Runs(ctx, n) })
	if len(running) > 0 {
		c.cfg.Logger.Warn("this node serves once these nodes stop, or run release 0.11 or later without --max-cluster-version",
			"nodes", s.NodeNames(running), "cluster_version", s.ClusterVersion())
		return
	}
	c.cfg.Logger.Warn("the cluster's version rises without nodes that do not run: start them with this release", "nodes", s.NodeNames(older))
	for _, id := range older {
		n, _ := s.NodeByID(id)
		n.Newest, n.Holds = state.VersionOldest, false
		_, _ = c.Propose(ctx, "announce", &state.NodeAnnounced{Node: n}) // after a failure, the next round tries again
	}
}
