package state

import "github.com/walle-log/walle/replication"

// A recovered catalog may have lost streams, and any remaining node may have their entries. So the recovery is not
// over until each of these nodes has searched its disk, even if no known stream is waiting for that node.

// NodeSearched says that a node has applied a recovery of the catalog, and has reported all lost streams of which it
// has entries.
type NodeSearched struct {
	Node   replication.NodeID
	Unseen replication.StreamID // identifies the recovery: see Snapshot.SkippedIDs
}

func (f *Fold) searched(c *NodeSearched) Outcome {
	if c.Unseen == f.now.unseen {
		f.now.unsearched = Except(f.now.unsearched, []replication.NodeID{c.Node})
	}
	return Outcome{}
}

// SkippedIDs returns how many stream ids the recoveries of the catalog have skipped. The number identifies the last
// recovery.
func (s *Snapshot) SkippedIDs() replication.StreamID { return s.unseen }

// Unsearched lists the nodes that have not searched their disks since the last recovery of the catalog. The caller
// must not change it.
func (s *Snapshot) Unsearched() []replication.NodeID { return s.unsearched }

// Searching reports whether a recovery of the catalog is waiting for nodes to search their disks. d describes the
// system stream as if it were a Recovering stream that waits for those nodes.
func (s *Snapshot) Searching() (d Desc, ok bool) {
	d = s.SystemDesc()
	d.Recovering = Recovering{Since: s.version, Nodes: s.unsearched, Recoveries: 1}
	return d, s.Awaited(d) != nil
}

// AwaitsRemaining reports whether a recovery of the catalog is still in progress. It returns a stream that is waiting
// for that recovery, or else the system stream if nodes have yet to search their disks.
func (s *Snapshot) AwaitsRemaining() (Desc, bool) {
	for _, d := range s.recovering.Values() {
		if d.Recovering.Stale() {
			return *d, true
		}
	}
	return s.Searching()
}
