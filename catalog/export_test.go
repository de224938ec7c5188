package catalog

import "context"

// AnnounceOther writes a node into the catalog as that node would.
func (c *Catalog) AnnounceOther(ctx context.Context, n Node) error {
	_, err := c.propose(ctx, "announce", &nodeAnnounced{Node: n})
	return err
}
