package state

import (
	"fmt"
	"slices"

	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/internal/plural"
	"github.com/walle-log/walle/replication"
)

// StreamMoved sets the next configuration of a stream. It has no effect unless the current configuration has the
// number From, so it is safe for two nodes to propose the same step.
type StreamMoved struct {
	ID      replication.StreamID
	Named   string // as in StreamDropped; "" for the later steps of a change
	From    replication.ConfigNumber
	Members []replication.NodeID
	Old     []replication.NodeID
	Pinned  bool // as in Desc; used only in the first step of a change
}

// NodeChanged changes the state of a node.
type NodeChanged struct {
	ID    replication.NodeID
	State NodeState
}

// NodeState says which replicas a node may have.
type NodeState uint8

const (
	NodeActive   NodeState = iota // the node gets its share of replicas
	NodeDraining                  // its replicas move to other nodes; the node can become active again
	NodeDropped                   // its data count as lost and are replaced; the node must never come back
	nodeRemoved                   // the node has no replicas any more, and leaves the catalog
	// NodeDroppedIfUnused occurs only in changes, from Version6 on. It is like NodeDropped, but fails if the node has
	// got a replica since the statement checked.
	NodeDroppedIfUnused
)

func (s NodeState) String() string {
	return [...]string{"active", "draining", "dropped", "removed"}[min(s, nodeRemoved)]
}

// ErrMovedOn is the outcome of a change that was computed from a state that another change has since replaced.
var ErrMovedOn = &api.Error{Op: "alter", Kind: api.KindMoving, Detail: "Another change began at the same time.", Hint: "Look at walle.changes, and try again."}

// errRecovering is the outcome of a change of members during a recovery, when the stream's true members are not
// known.
var errRecovering = &api.Error{Op: "alter", Kind: api.KindMoving, Detail: "The stream is being recovered.", Hint: "walle.changes shows what the recovery waits for."}

// Fold.follows returns an error unless d's configuration still has the given number, and d can move to the given
// members.
func (f *Fold) follows(d *Desc, from replication.ConfigNumber, members []replication.NodeID) error {
	for _, m := range members {
		if f.now.nodeIndex(m) < 0 {
			return &api.Error{Op: "alter", Kind: api.KindInvalid, Detail: fmt.Sprintf("There is no node with identity %v.", m)}
		}
	}
	if d.IsRecovering() {
		return errRecovering
	}
	if d.Config.Number != from {
		return ErrMovedOn
	}
	return nil
}

func (f *Fold) move(c *StreamMoved) Outcome {
	next := replication.Configuration{Number: c.From + 1, Members: c.Members, Old: c.Old}
	if c.ID == replication.SystemStream {
		d := f.now.SystemDesc()
		if err := f.follows(&d, c.From, slices.Concat(c.Members, c.Old)); err != nil {
			return Outcome{Desc: d, Err: err}
		}
		next.Recovered = f.now.system.Recovered
		f.now.system, f.now.backfill = next, f.nextBackfill(d.Backfill, d.Config, next)
		f.now.recovery = f.now.recovery.after(next, false)
		return Outcome{Desc: f.now.SystemDesc()}
	}
	old, ok := f.meant(c.ID, c.Named)
	if !ok {
		return Outcome{Err: &api.Error{Op: "alter", Kind: api.KindNoStream, Stream: c.ID}}
	}
	if err := f.follows(old, c.From, slices.Concat(c.Members, c.Old)); err != nil {
		return Outcome{Desc: *old, Err: err}
	}
	d := *old
	next.Recovered = old.Config.Recovered
	d.Config = next
	if c.Old != nil {
		d.Pinned = c.Pinned
	}
	d = d.afterStep(old.Config, c.Named != "")
	d.Recovery = d.Recovery.after(next, c.Named != "")
	f.replace(old, &d)
	return Outcome{Desc: d}
}

// changeNode changes a node's state, and resets its purge times (see catalog.Statements.ChangeNode). The name of a
// dropped node is free at once, because in a cluster of three nodes the replacement has to join before the replicas
// can move.
func (f *Fold) changeNode(c *NodeChanged) Outcome {
	i := f.now.nodeIndex(c.ID)
	if i < 0 {
		return Outcome{Err: &api.Error{Op: "alter", Kind: api.KindInvalid, Detail: "The node has left the cluster."}}
	}
	n := f.now.nodes[i]
	if c.State == NodeDroppedIfUnused {
		if err := f.now.CheckUnused(n.Node); err != nil {
			return Outcome{Err: err}
		}
		c = &NodeChanged{ID: c.ID, State: NodeDropped}
	}
	switch {
	case n.state == NodeDropped && c.State != nodeRemoved:
		return Outcome{Err: &api.Error{Op: "alter", Kind: api.KindInvalid, Name: n.Name, Detail: "The node is dropped already."}}
	case c.State == nodeRemoved && (f.now.StreamsOn(n.ID) > 0 || f.now.system.Has(c.ID)):
		return Outcome{Err: &api.Error{Op: "alter", Kind: api.KindInvalid, Name: n.Name, Detail: fmt.Sprintf("The node still has %s.", plural.Count(f.now.Replicas(n.ID), "replica", "replicas"))}}
	}
	f.now.setNodes(slices.Delete(slices.Clone(f.now.nodes), i, i+1))
	if c.State >= NodeDropped {
		f.forgetRestores(c.ID)
	}
	if c.State >= NodeDropped && !slices.Contains(f.now.dropped, c.ID) {
		f.now.dropped = append(slices.Clip(f.now.dropped), c.ID)
		n.Name = fmt.Sprintf("%s (dropped, %v)", n.Name, n.ID)
	}
	if c.State != nodeRemoved {
		f.putNode(n.Node)
		f.now.nodes[f.now.nodeIndex(n.ID)].state = c.State // putNode has made a new list
	} else {
		f.now.streams.Delete(n.ID)
	}
	f.raiseVersion()
	return Outcome{}
}

// SystemName stands for the system stream in lists of streams.
const SystemName = "(catalog)"

// SystemDesc returns a Desc for the system stream, so that it can be handled like any other stream.
func (s *Snapshot) SystemDesc() Desc {
	return Desc{ID: replication.SystemStream, Name: SystemName, Config: s.system, Options: Options{Lease: LeaseDefault}, Recovery: s.recovery, Backfill: s.backfill}
}

// Moving lists the streams whose members are changing, including the system stream.
func (s *Snapshot) Moving() []Desc {
	var list []Desc
	if s.system.Old != nil {
		list = append(list, s.SystemDesc())
	}
	s.moving.Scan(func(_ replication.StreamID, d *Desc) bool {
		list = append(list, *d)
		return true
	})
	return list
}

// AnyMoving reports whether the members of a stream other than the system stream are changing.
func (s *Snapshot) AnyMoving() bool { return s.moving.Len() > 0 }

// StateOf returns the state of a node.
func (s *Snapshot) StateOf(id replication.NodeID) NodeState {
	if i := s.nodeIndex(id); i >= 0 {
		return s.nodes[i].state
	}
	return NodeDropped
}
