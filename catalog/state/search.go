package state

import "github.com/walle-log/walle/replication"

// A recovered catalog may have lost streams, and any remaining node may have their entries. So the recovery is not over
// until each of these nodes has searched its disk, even if the catalog knows no stream that could wait for them.

// NodeSearched says that a node has followed a recovery of the catalog, and named all lost streams of which it has entries.
type NodeSearched struct {
	Node   replication.NodeID
	Unseen replication.StreamID // identifies the recovery, as in Snapshot
}

func (f *Fold) searched(c *NodeSearched) Outcome {
	if c.Unseen == f.now.unseen {
		f.now.unsearched = Except(f.now.unsearched, []replication.NodeID{c.Node})
	}
	return Outcome{}
}

// SkippedIDs is how many ids of streams were left out by recoveries of the catalog. It identifies the last one.
func (s *Snapshot) SkippedIDs() replication.StreamID { return s.unseen }

// Unsearched lists the nodes that have not searched their disks since the last recovery of the catalog. The caller
// must not change it.
func (s *Snapshot) Unsearched() []replication.NodeID { return s.unsearched }

// Searching describes the recovery of the catalog like that of a stream, while it waits for nodes to search their disks.
func (s *Snapshot) Searching() (d Desc, ok bool) {
	d = s.SystemDesc()
	d.Recovering = Recovering{Since: s.version, Nodes: s.unsearched, Recoveries: 1}
	return d, s.Awaited(d) != nil
}

// AwaitsRemaining returns a stream that waits for the end of the catalog's recovery, or else the catalog if that does.
func (s *Snapshot) AwaitsRemaining() (Desc, bool) {
	for _, d := range s.recovering.Values() {
		if d.Recovering.Stale() {
			return *d, true
		}
	}
	return s.Searching()
}
