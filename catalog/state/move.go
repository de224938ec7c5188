package state

import (
	"fmt"
	"slices"
	"strings"

	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/replication"
)

// PlaceChange returns the change from d to next, which a statement has asked for with to, and whether it changes anything.
// Unless the statement gives the number of replicas, a stream that has too few still gets more when there are nodes.
func PlaceChange(d, next Desc, to Placement) (p *PlaceAltered, changes bool) {
	p = &PlaceAltered{From: d.Config.Number, Pinned: next.Pinned, Regions: next.Regions, Follows: next.Follows}
	if next.Config.Number != d.Config.Number {
		p.Members = next.Config.Members
	}
	switch {
	case to.Reset:
		p.Replicas = replicasDefault
	case to.Members == nil && to.Replicas == 0:
		p.Replicas = d.Recovery.TargetReplicas
	}
	p.Replicas = max(p.Replicas, len(next.Config.Members))
	resizes := p.Replicas != max(len(d.Config.Members), d.Recovery.TargetReplicas)
	repins := next.Pinned != d.Pinned || d.Pins != nil
	return p, resizes || repins || p.Members != nil || next.Follows != d.Follows || !slices.Equal(next.Regions, d.Regions)
}

// givesWay reports whether d moves only to balance the nodes, or to spread it better. No statement has asked for that
// move, and the stream is well on its old members.
func (s *Snapshot) givesWay(d Desc, v View) bool {
	mustLeave := func(n replication.NodeID) bool { return s.StateOf(n) != NodeActive || v.isDown(n) }
	return s.cluster >= Version6 && d.PendingMove.Members == nil && !d.IsRecovering() &&
		len(d.Config.Old) == len(d.Config.Members) && !slices.ContainsFunc(d.Config.Old, mustLeave)
}

// Moved returns d after a statement about its members. If d is moving and there is no error, that move gives way to
// the statement, and the caller has to take it back first.
func (s *Snapshot) Moved(d Desc, to Placement, v View) (Desc, error) {
	if s.givesWay(d, v) {
		d = d.with(d.Config.Old, nil)
	}
	if d.Config.Old != nil {
		return d, &api.Error{Op: "alter", Kind: api.KindMoving, Name: d.Name, Consumer: d.Consumer != nil,
			Detail: fmt.Sprintf("They change from %s to %s.", s.NodeNames(d.Config.Old), s.NodeNames(d.Config.Members))}
	}
	next := d
	if d.Follows.Regions {
		if stream, _ := s.StreamByID(d.Consumer.Stream); stream.Pinned { // the regions of its pins restrict no statement
			next.Regions = stream.Regions
		}
	}
	if to.Regions != nil {
		next.Regions = *to.Regions
	}
	next.Pinned = to.Members != nil
	if d.Consumer != nil && s.cluster >= Version9 {
		next.Follows = d.Follows.after(&d, to)
	}
	if next.Follows.Regions {
		next.Regions = s.followedNow(d.Consumer, max(to.Replicas, len(d.Config.Members)), next.Regions, v)
	}
	members, err := s.Place(next, to, v)
	if err != nil {
		return d, err
	}
	// Even if the members stay the same, the statement needs a new configuration in two cases: to replace a reverted
	// PendingMove, and to end a Backfill that waits for more members.
	waits := d.Recovery.TargetReplicas > 0 && (d.Recovery.Survivors != nil || d.Backfill.Open)
	settles := d.PendingMove.Reverted || waits && (to.Replicas > 0 || to.Members != nil)
	if slices.Equal(members, d.Config.Members) && !settles {
		return next, nil
	}
	return next.with(members, d.Config.Members), nil
}

// MovedBack returns d with the members that it had before the change under way.
func (s *Snapshot) MovedBack(d Desc) (Desc, error) {
	if d.Config.Old == nil && d.PendingMove.Reverted {
		return d.with(d.Config.Members, nil), nil
	}
	if d.Config.Old == nil {
		return d, &api.Error{Op: "alter", Kind: api.KindNotMoving, Name: d.Name, Consumer: d.Consumer != nil,
			Detail: fmt.Sprintf("They are %s.", s.NodeNames(d.Config.Members))}
	}
	return d.with(d.Config.Old, nil), nil
}

// with returns d with the next configuration.
func (d Desc) with(members, old []replication.NodeID) Desc {
	d.Config = replication.Configuration{Number: d.Config.Number + 1, Members: members, Old: old, Recovered: d.Config.Recovered}
	return d
}

// Step returns the change that leads to d's configuration. named is as in StreamMoved.
func (d Desc) Step(named string) *StreamMoved {
	return &StreamMoved{ID: d.ID, Named: named, From: d.Config.Number - 1, Members: d.Config.Members, Old: d.Config.Old, Pinned: d.Pinned}
}

// NodeNames lists nodes for a message.
func (s *Snapshot) NodeNames(nodes []replication.NodeID) string {
	var names []string
	for _, id := range nodes {
		n, _ := s.NodeByID(id) // the fold keeps the members of every stream
		names = append(names, quote.Line(n.Name))
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}
