package state

import (
	"slices"
	"time"

	"github.com/walle-log/walle/replication"
)

// Left describes what remains of a cluster after some of its nodes are lost.
type Left struct {
	Nodes   []replication.NodeID
	Catalog bool     // a majority of the nodes with the catalog is left
	Partial []string // streams that can go on, perhaps without the entries that the remaining replicas lack
	Gone    []string // streams with no remaining replica
	// LeaseWait is the longest time for which claims of a stream wait after the recovery.
	LeaseWait time.Duration
}

// Without returns what would remain of the cluster if the given nodes were lost.
func (s *Snapshot) Without(lost []replication.NodeID) Left {
	left := func(n replication.NodeID) bool { return !slices.Contains(lost, n) }
	l := Left{Nodes: Except(s.Remaining(), lost), Catalog: s.system.Majority(left)}
	for d := range s.Logs() {
		l.LeaseWait = max(l.LeaseWait, d.LeaseBound())
		switch {
		case d.Config.Majority(left) && !d.copiesFrom(lost):
		case slices.ContainsFunc(slices.Concat(d.Config.Nodes(), s.Sources(d).Former), left):
			l.Partial = append(l.Partial, d.Label())
		default:
			l.Gone = append(l.Gone, d.Label())
		}
	}
	return l
}

// copiesFrom reports whether new members may still need entries from one of the nodes. A majority of the members is
// then no guarantee: the only full copy may be on such a node.
func (d Desc) copiesFrom(nodes []replication.NodeID) bool {
	holders := slices.Concat(d.Config.Nodes(), d.Backfill.Former)
	return d.Backfill.Open && len(Except(holders, nodes)) < len(holders)
}
