package catalog

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// RecoverStream lets a stream that has lost a majority of its replicas for good go on with survivors, which
// are members of d, the stream as the caller has checked it. Entries that only the other members have
// are lost, also if they were acknowledged.
func (c *Catalog) RecoverStream(ctx context.Context, d Desc, survivors []replication.NodeID) (Desc, error) {
	if err := c.upgradeWithoutLost(ctx, VersionPlacement, "Recovery"); err != nil {
		return Desc{}, engine.Named(err, d.Name)
	}
	out, err := c.propose(ctx, "alter", &streamRecovered{ID: d.ID, Named: d.Name, From: d.Config.Number, Survivors: survivors})
	return out.desc, engine.Named(err, d.Name)
}

// Survivors finds the members of a stream that a statement names.
func (s *Snapshot) Survivors(d Desc, names []string) (members []replication.NodeID, err error) {
	for _, name := range names {
		n, ok := s.Node(name)
		switch {
		case !ok:
			return nil, invalid(fmt.Sprintf("There is no node %q.", name), s.nodesHint())
		case !d.Config.Has(n.ID):
			return nil, invalid(fmt.Sprintf("Node %q has no replica of the stream.", name), fmt.Sprintf("Its members are %s.", s.names(d.Config.Nodes())))
		case slices.Contains(members, n.ID):
			return nil, invalid(fmt.Sprintf("Node %q is named twice.", name), "")
		}
		members = append(members, n.ID)
	}
	return members, nil
}

// Best returns those survivors with which a stream should go on, by what all of them say. The log with the
// greatest last term has all committed entries of the others, and of two such logs the longer one.
func Best(survivors []replication.NodeID, reports map[replication.NodeID]replication.Report) []replication.NodeID {
	best := slices.SortedStableFunc(slices.Values(survivors), func(a, b replication.NodeID) int {
		x, y := reports[a].Status, reports[b].Status
		return cmp.Or(cmp.Compare(y.Last, x.Last), cmp.Compare(y.Flush, x.Flush), cmp.Compare(x.Missing, y.Missing))
	})
	return best[:min(len(best), survivorsMax)]
}
