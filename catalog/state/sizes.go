package state

import (
	"slices"

	"github.com/walle-log/walle/replication"
)

// Disk is the space that a node has reported, in bytes.
type Disk struct{ Free, Total, Reserve float64 }

// Replica names the replica of a stream on a node.
type Replica struct {
	Stream replication.StreamID
	Node   replication.NodeID
}

// Sizes is what a node has heard of disks and replicas, in bytes. It guides the changes that the node proposes; the
// fold never sees it. It is immutable once it is in a View.
type Sizes struct {
	Disks map[replication.NodeID]Disk      // without the nodes that have not reported
	Of    map[replication.StreamID]float64 // the size of a complete replica of each stream
	// Arrived has the current size of each replica and former copy of the streams that are being copied.
	Arrived map[Replica]float64

	usage map[replication.NodeID]usage // see SumSizes
}

// usage is the bytes of the replicas on a node.
type usage struct {
	held     float64 // the total once the moves in progress have ended
	incoming float64 // the part of held that has yet to be copied
	outgoing float64 // copies that will be deleted; not included in held
}

// isCopied reports whether members of d may still be copying it.
func (d *Desc) isCopied() bool { return d.Config.Old != nil || d.Backfill.Open }

// toCopy returns the bytes that a member has yet to copy: the size of a complete replica, minus what the member has.
// An old member has nothing to copy. But once the old members have left, the catalog no longer tells which members
// are new. A member that lacks only a little then counts as complete, since complete replicas differ a little in size.
func (z *Sizes) toCopy(d *Desc, member replication.NodeID) float64 {
	size := z.Of[d.ID]
	rest := max(size-z.Arrived[Replica{d.ID, member}], 0)
	if slices.Contains(d.Config.Old, member) || (d.Config.Old == nil && rest <= max(size/16, smallBytes)) {
		return 0
	}
	return rest
}

// SumSizes returns z with the totals for each node, computed from the members in s. It takes time in proportion to
// the number of streams.
func (s *Snapshot) SumSizes(z Sizes) *Sizes {
	sums := make([]usage, len(s.nodes))
	s.byID.Scan(func(id replication.StreamID, d *Desc) bool {
		size := z.Of[id]
		for _, m := range d.Config.Members {
			sums[s.nodeAt[m]].held += size
		}
		if !d.isCopied() {
			return true
		}
		for _, m := range d.Config.Members {
			sums[s.nodeAt[m]].incoming += z.toCopy(d, m)
		}
		for _, m := range Except(slices.Concat(d.Config.Old, d.Backfill.Former), d.Config.Members) {
			if i, known := s.nodeAt[m]; known {
				sums[i].outgoing += size
			}
		}
		return true
	})
	z.usage = make(map[replication.NodeID]usage, len(sums))
	for i, sum := range sums {
		z.usage[s.nodes[i].ID] = sum
	}
	return &z
}

// FullyReplicated reports whether every node has a replica of every stream, so that none can move.
func (s *Snapshot) FullyReplicated() bool {
	return !slices.ContainsFunc(s.nodes, func(n stateNode) bool { return s.StreamsOn(n.ID) < s.byID.Len() })
}
