package catalog

import (
	"context"
	"sync"

	"github.com/walle-log/walle/catalog/state"
)

// Number is that of this cluster.
func (c *Catalog) Number() uint64 { return c.cfg.Number }

// ChangeCluster makes a change, and waits until the other nodes that can be reached know it: a client
// may connect to any of them next.
func (c *Catalog) ChangeCluster(ctx context.Context, ch *state.ClusterChanged) error {
	if err := c.Requires(ctx, state.VersionPlacement, "Naming other clusters"); err != nil {
		return err
	}
	if _, err := c.Propose(ctx, "change", ch); err != nil {
		return err
	}
	c.spread(ctx)
	return nil
}

// spread returns once the other nodes know all changes that this one knows, or after a second. It returns
// the names of those that have not said so.
func (c *Catalog) spread(ctx context.Context) (unheard []string) {
	ctx, cancel := context.WithTimeout(ctx, directTimeout)
	defer cancel()
	s := c.Snapshot()
	var telling sync.WaitGroup
	nodes := s.Nodes()
	failed := make([]bool, len(nodes))
	for i, n := range nodes {
		switch {
		case n.ID == c.cfg.Self.ID || s.StateOf(n.ID) == state.NodeDropped:
		case !c.cfg.Alive(n.ID):
			failed[i] = true
		default: // a node that does not answer learns it later
			telling.Go(func() { failed[i] = c.AwaitVersionOn(ctx, n.ID, s.Version()) != nil })
		}
	}
	telling.Wait()
	for i := range failed {
		if failed[i] {
			unheard = append(unheard, nodes[i].Name)
		}
	}
	return unheard
}
