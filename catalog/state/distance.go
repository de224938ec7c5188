package state

import (
	"cmp"
	"slices"
	"strings"

	"github.com/walle-log/walle/replication"
)

// HostName returns the name of the machine that n runs on: the name that the operator gave, or else the host of n's
// advertised address. Names are compared as text, and never resolved.
func (n Node) HostName() string {
	if n.Host != "" {
		return n.Host
	}
	host := n.PeerAddr
	if colon := strings.LastIndexByte(host, ':'); colon >= 0 {
		host = host[:colon]
	}
	return strings.Trim(host, "[]")
}

// Distance says how far apart two nodes are. A lower value is nearer. Wherever any of several peers could do a job,
// the nearest is preferred.
type Distance int

const (
	SameNode Distance = iota
	SameHost
	SameZone
	SameRegion
	OtherRegion
)

// DistanceTo returns how far another node is from n. A zone lies within its region, and a host within its zone, so
// the same name in two regions means two places. An empty label is treated like any other name.
func (n Node) DistanceTo(other Node) Distance {
	switch {
	case n.ID == other.ID:
		return SameNode
	case n.Region != other.Region:
		return OtherRegion
	case n.Zone != other.Zone:
		return SameRegion
	case n.HostName() != other.HostName():
		return SameZone
	}
	return SameHost
}

// Distance returns how far apart two nodes are. For a node that s does not know, it returns OtherRegion.
func (s *Snapshot) Distance(from, to replication.NodeID) Distance {
	i, j := s.nodeIndex(from), s.nodeIndex(to)
	switch {
	case from == to:
		return SameNode
	case i < 0 || j < 0:
		return OtherRegion
	}
	return s.nodes[i].DistanceTo(s.nodes[j].Node)
}

// NearestFirst sorts nodes by their distance from a node. Nodes at the same distance keep their order, so a caller that
// shuffles them first spreads its work over the nearest ones.
func (s *Snapshot) NearestFirst(from replication.NodeID, nodes []replication.NodeID) {
	slices.SortStableFunc(nodes, func(a, b replication.NodeID) int {
		return cmp.Compare(s.Distance(from, a), s.Distance(from, b))
	})
}

// Nearness returns the distances from a node to all others, in the form that the packages below the catalog use.
func (s *Snapshot) Nearness(from replication.NodeID) replication.Nearness {
	near := make(replication.Nearness, len(s.nodes))
	for i := range s.nodes {
		if id := s.nodes[i].ID; id != from {
			near[id] = int(OtherRegion - s.Distance(from, id))
		}
	}
	return near
}
