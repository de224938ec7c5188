package catalog

import (
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/replication"
)

// Admit adds a new node to the cluster. The node announces the rest about itself when it runs.
func (c *Catalog) Admit(ctx context.Context, n Node) error {
	if err := c.requires(ctx, VersionMembership, "A new node"); err != nil {
		return err
	}
	s, err := c.Refresh(ctx)
	if err != nil {
		return err
	}
	if err := s.Refusal(n); err != nil {
		return err
	}
	if _, ok := s.NodeByID(n.ID); ok { // the answer to its first request was lost
		return nil
	}
	_, err = c.propose(ctx, "join", &NodeAnnounced{Node: n})
	return err
}

// Refusal returns an error if n cannot be a node of the cluster. RefusedBy recognizes it.
func (s *Snapshot) Refusal(n Node) error {
	if slices.Contains(s.dropped, n.ID) {
		return &engine.Error{Op: "announce", Kind: engine.KindNoNode, Name: n.Name,
			Detail: fmt.Sprintf("Node %s was dropped from the cluster, and other nodes replace it.", n.Name),
			Hint:   "To use this machine again, remove the data directory, and start the node with --join."}
	}
	if other, ok := s.Node(n.Name); ok && other.ID != n.ID {
		return &engine.Error{Op: "announce", Kind: engine.KindExists, Name: n.Name,
			Detail: fmt.Sprintf("The cluster has a node %s with another data directory.", n.Name)}
	}
	return nil
}

// changeOfNodes names the statements about nodes in an error.
const changeOfNodes = "A change of the nodes"

// FindNode finds a node that can get a state, in a fresh snapshot.
func (c *Catalog) FindNode(ctx context.Context, name string, to NodeState) (*Snapshot, Node, error) {
	requires := c.requires
	if to == NodeDropped {
		requires = c.requiresOfRunning
	}
	if err := requires(ctx, VersionMembership, changeOfNodes); err != nil {
		return nil, Node{}, err
	}
	s, err := c.Refresh(ctx)
	if err != nil {
		return nil, Node{}, err
	}
	n, ok := s.Node(name)
	if !ok || s.StateOf(n.ID) == NodeDropped {
		return nil, Node{}, &engine.Error{Op: "alter", Kind: engine.KindNoNode, Name: name, Hint: s.NodesHint()}
	}
	return s, n, nil
}

// ChangeNode changes the state of a node: it is drained, made active again, or dropped. changed is
// false if the node has that state already. A node with replicas is dropped only with force.
func (c *Catalog) ChangeNode(ctx context.Context, name string, to NodeState, force bool) (changed bool, err error) {
	s, n, err := c.FindNode(ctx, name, to)
	if err != nil || s.StateOf(n.ID) == to {
		return false, err
	}
	if to == NodeDropped {
		if err := c.droppable(ctx, s, n, force); err != nil {
			return false, err
		}
		if err := c.upgradeWithoutLost(ctx, VersionMembership, changeOfNodes); err != nil {
			return false, err
		}
		if !force && s.ClusterVersion() >= Version6 {
			to = NodeDroppedIfUnused
		}
	}
	_, err = c.propose(ctx, "alter", &NodeChanged{ID: n.ID, State: to})
	return err == nil, err
}

func (c *Catalog) droppable(ctx context.Context, s *Snapshot, n Node, force bool) error {
	if n.ID == c.cfg.Self.ID {
		return &engine.Error{Op: "drop", Kind: engine.KindNodeInUse, Name: n.Name,
			Detail: "This session is connected to it.", Hint: "Connect to another node."}
	}
	if force {
		return nil
	}
	if err := s.CheckUnused(n); err != nil {
		return err
	}
	if names := c.Orphaned(ctx, s, n.ID); names != nil {
		return &engine.Error{Op: "drop", Kind: engine.KindNodeInUse, Name: n.Name, Hint: HintOrphaned,
			Detail: fmt.Sprintf("Its void copies may have entries that a recovery has lost, such as those of %q.", names[0])}
	}
	return nil
}

// CheckUnused returns an error if the cluster needs anything that a node has.
func (s *Snapshot) CheckUnused(n Node) *engine.Error {
	if len(s.Awaiting(n.ID)) > 0 {
		return &engine.Error{Op: "drop", Kind: engine.KindNodeInUse, Name: n.Name,
			Detail: "A recovery waits for it: it may have the newest entries of streams.", Hint: HintRecovering}
	}
	if held := s.Replicas(n.ID) + len(s.StillNeeded(n.ID)); held > 0 {
		return &engine.Error{Op: "drop", Kind: engine.KindNodeInUse, Name: n.Name,
			Detail: fmt.Sprintf("Replicas on it: %d.", held),
			Hint: fmt.Sprintf("Move them to other nodes first: ALTER NODE %s DRAIN. "+
				"If its disk is lost for good: DROP NODE %[1]s FORCE.", quote.Name(n.Name))}
	}
	return nil
}

// Replicas returns how many replicas a node has, with that of the system stream.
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

// Here yields everything of which this node is a member: the system stream, streams and the logs of consumers.
func (c *Catalog) Here() iter.Seq[Desc] {
	return func(yield func(Desc) bool) { c.Snapshot().Held(c.cfg.Self.ID)(yield) }
}
