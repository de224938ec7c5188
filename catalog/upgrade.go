package catalog

import (
	"context"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/replication"
)

// A catalog may be below state.VersionOldest: it is new, or an earlier release has left it. Its saved form then has no
// place for what later versions add. So until it has risen, nodes only announce themselves, and serve no clients.
//
// It rises as ever, when all nodes have announced that version. For a node that does not run, another one announces it.
// That is true of any program with which the node can come back, because the network refuses the others. It takes no
// new kind of entry, so the folds of all releases agree.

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

// vouchAfter is how long nodes have to announce themselves.
const vouchAfter = 5 * time.Second

// upgrade returns when the cluster has state.VersionOldest. A recovery may have lowered the version, so the saved catalog
// does not tell.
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

// vouchForAbsent announces the nodes that keep the version down, unless one of them runs: it may still be writing to
// the archive, or be held on purpose.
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
		_, _ = c.Propose(ctx, "announce", &state.NodeAnnounced{Node: n}) // the next turn tries again
	}
}
