package state

import (
	"slices"
	"time"

	"github.com/walle-log/walle/replication"
)

// PendingMove is a change of members that a statement has asked for, and that is not complete. Nodes revert a change whose
// new members do not answer, so that appends do not wait. But the statement was acknowledged, and an operator relies on it.
// So the PendingMove stays, walle.changes lists it, and the planner tries again, until it is complete or cancelled.
type PendingMove struct {
	Members  []replication.NodeID // nil if no move is pending. Unless the stream is pinned, only the length matters
	Reverted bool                 // the move was reverted, and waits for another attempt
	before   placement            // what CANCEL restores
}

// placement holds the fields of a Desc that a statement about the stream's members sets.
type placement struct {
	replicas int // Recovery.TargetReplicas
	pinned   bool
	regions  []string
	follows  Follows
}

func (d Desc) placement() placement {
	return placement{d.Recovery.TargetReplicas, d.Pinned, d.Regions, d.Follows}
}

// RetryAfter is the time between two tries of a PendingMove. Appends may wait a moment in each try that fails.
const RetryAfter = 10 * time.Second

// asked returns d with a PlaceAltered applied. That change comes from a statement, or from a retry of d's
// PendingMove.
func (d Desc) asked(p *PlaceAltered, cluster ClusterVersion) Desc {
	before, fewest := d.placement(), len(d.Config.Members)
	if d.PendingMove.Members != nil {
		before = d.PendingMove.before
	}
	d.Pinned, d.Regions, d.Follows = p.Pinned, p.Regions, p.Follows
	if p.Members == nil { // a pinned stream has the members that the statement names
		d.Pins = nil
	}
	if p.Members != nil {
		d, fewest = d.with(p.Members, d.Config.Members), min(fewest, len(p.Members))
	}
	if p.Members != nil && cluster >= Version6 {
		d.PendingMove = PendingMove{Members: p.Members, before: before}
	}
	switch {
	case p.Replicas == 0: // written before Version6
		d.Recovery = d.Recovery.after(d.Config, true)
	case p.Replicas > fewest:
		d.Recovery.TargetReplicas = p.Replicas
	default:
		d.Recovery.TargetReplicas = 0
	}
	return d
}

// afterStep returns d with its PendingMove updated, after a step away from the given configuration. The parameter
// stated is true if a statement made the step.
func (d Desc) afterStep(old replication.Configuration, stated bool) Desc {
	switch r := d.PendingMove; {
	case r.Members == nil || d.Config.Old != nil:
	case stated: // a statement made the step, so it is a CANCEL
		d.Recovery.TargetReplicas, d.Pinned, d.Regions = r.before.replicas, r.before.pinned, r.before.regions
		d.Follows, d.PendingMove = r.before.follows, PendingMove{}
	case r.Reverted: // the move was already reverted, so the step belongs to another change, such as a repair
	case slices.Equal(d.Config.Members, old.Members):
		d.PendingMove = PendingMove{}
	default:
		d.PendingMove.Reverted = true
	}
	return d
}

// requested returns the members for another try of the PendingMove of d; nil if there are too few nodes. If the
// statement has named a node that cannot keep a replica now, another node takes its place (see pins.go).
func (t *topology) requested(d *Desc) []replication.NodeID {
	r := request{Desc: new(*d), replicas: len(d.PendingMove.Members), keep: d.Pinned, margin: noMargin}
	if d.Pinned {
		r.Config.Old, r.Config.Members = d.Config.Members, Except(d.PendingMove.Members, t.snapshot.dropped)
		r.without = t.where(r.Config.Members, (*site).isLeft)
	}
	members, _ := t.place(r)
	stuck := d.Pinned && slices.Equal(members, d.Config.Members) && !slices.Equal(members, d.PendingMove.Members)
	if stuck || len(members) < len(d.PendingMove.Members) {
		return nil
	}
	return members
}

// retry returns the change that retries the PendingMove of d with the given members.
func (d Desc) retry(members []replication.NodeID) *StreamAltered {
	return &StreamAltered{ID: d.ID, Place: &PlaceAltered{
		From: d.Config.Number, Members: members, Pinned: d.Pinned, Regions: d.Regions, Follows: d.Follows,
		Replicas: max(d.Recovery.TargetReplicas, len(members)),
	}}
}
