package state

import (
	"fmt"
	"iter"
	"slices"

	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/replication"
)

// Refusal returns an error if n cannot be a node of the cluster. catalog.RefusedBy recognizes that error.
func (s *Snapshot) Refusal(n Node) error {
	if slices.Contains(s.dropped, n.ID) {
		return &api.Error{Op: "announce", Kind: api.KindNoNode, Name: n.Name,
			Detail: fmt.Sprintf("Node %s was dropped from the cluster, and other nodes replace it.", n.Name),
			Hint:   "To use this machine again, remove the data directory, and start the node with --join."}
	}
	if other, ok := s.Node(n.Name); ok && other.ID != n.ID {
		return &api.Error{Op: "announce", Kind: api.KindExists, Name: n.Name,
			Detail: fmt.Sprintf("The cluster has a node %s with another data directory.", n.Name)}
	}
	return nil
}

// CheckUnused returns an error if the cluster still needs any data on a node.
func (s *Snapshot) CheckUnused(n Node) *api.Error {
	if len(s.Awaiting(n.ID)) > 0 {
		return &api.Error{Op: "drop", Kind: api.KindNodeInUse, Name: n.Name,
			Detail: "A recovery waits for it: it may have the newest entries of streams.", Hint: HintRecovering}
	}
	if held := s.Replicas(n.ID) + len(s.StillNeeded(n.ID)); held > 0 {
		return &api.Error{Op: "drop", Kind: api.KindNodeInUse, Name: n.Name,
			Detail: fmt.Sprintf("Replicas on it: %d.", held),
			Hint: fmt.Sprintf("Move them to other nodes first: ALTER NODE %s DRAIN. "+
				"If its disk is lost for good: DROP NODE %[1]s FORCE.", quote.Name(n.Name))}
	}
	if dropped := s.DroppedOn(n.ID); len(dropped) > 0 {
		return &api.Error{Op: "drop", Kind: api.KindNodeInUse, Name: n.Name,
			Detail: fmt.Sprintf("The DROP of %q is pending, and the node may not know of it.", dropped[0].Label()),
			Hint: fmt.Sprintf("Wait until walle.changes does not list it. "+
				"If the node is lost for good: DROP NODE %s FORCE.", quote.Name(n.Name))}
	}
	return nil
}

// Replicas returns how many replicas a node has, including a replica of the system stream.
func (s *Snapshot) Replicas(id replication.NodeID) int {
	if s.system.Has(id) {
		return s.StreamsOn(id) + 1
	}
	return s.StreamsOn(id)
}

// StreamsOn returns how many streams have a replica on a node.
func (s *Snapshot) StreamsOn(id replication.NodeID) int {
	n, _ := s.streams.Get(id)
	return n
}

// HasLeft reports whether a node was dropped, and has no replica any more.
func (s *Snapshot) HasLeft(id replication.NodeID) bool {
	return slices.Contains(s.dropped, id) && s.nodeIndex(id) < 0
}

// Held yields the streams and consumers that have a replica on a node, by id. The system stream comes first.
func (s *Snapshot) Held(id replication.NodeID) iter.Seq[Desc] {
	return func(yield func(Desc) bool) {
		if s.system.Has(id) && !yield(s.SystemDesc()) {
			return
		}
		for d := range s.on(id, 0) {
			if !yield(*d) {
				return
			}
		}
	}
}

// As returns n without the fields that cluster version v cannot store.
func (n Node) As(v ClusterVersion) Node {
	if v < VersionPlacement {
		n.Region, n.Zone = "", ""
	}
	if v < Version9 {
		n.Host = ""
	}
	return n
}

// EncodeNode returns n in the format of a cluster version.
func EncodeNode(as ClusterVersion, n Node) []byte {
	return encode(as, func(c *coder) { c.node(&n) })
}

// DecodeNode is the inverse of EncodeNode, for any version: the sender may not know that the cluster's version has
// risen. Each format only adds fields to the previous one, so at most one of them fits.
func DecodeNode(buf []byte) (Node, error) {
	for _, as := range []ClusterVersion{Version9, VersionPlacement, VersionFirst} {
		var n Node
		if decode(as, buf, func(c *coder) { c.node(&n) }) == nil {
			return n, nil
		}
	}
	return Node{}, ErrMalformed
}

// NodeIDs lists all nodes, including the dropped ones that still have replicas.
func (s *Snapshot) NodeIDs() (ids []replication.NodeID) {
	for _, n := range s.nodes {
		ids = append(ids, n.ID)
	}
	return ids
}
