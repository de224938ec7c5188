package state

import (
	"fmt"
	"slices"
	"strings"

	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/replication"
)

// PlaceChange returns the change that leads from d to next, and reports whether it changes anything. The Placement is
// the one that the statement asked for. Unless it gives a number of replicas, a stream with too few replicas keeps its
// target, and gets more replicas when nodes are available.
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

// givesWay reports whether a statement may override the move of d that is in progress. That is so if the planner has
// started the move only for balance or spread, and the stream could just as well stay on its old members.
func (s *Snapshot) givesWay(d Desc, v View) bool {
	mustLeave := func(n replication.NodeID) bool { return s.StateOf(n) != NodeActive || v.isDown(n) }
	return s.cluster >= Version6 && d.PendingMove.Members == nil && !d.IsRecovering() &&
		len(d.Config.Old) == len(d.Config.Members) && !slices.ContainsFunc(d.Config.Old, mustLeave)
}

// Moved returns d as it would be after a statement that asks for the given placement. If d is already moving and Moved
// returns no error, the statement overrides that move, and the caller has to revert the move first.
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
		// A consumer of a pinned stream has inherited the regions of the stream's named nodes. Those regions must not
		// restrict a statement.
		if stream, _ := s.StreamByID(d.Consumer.Stream); stream.Pinned {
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

// MovedBack returns d with the members that it had before the move in progress.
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

// Desc.with returns a copy of d in a new configuration, which has the next number and the given members.
func (d Desc) with(members, old []replication.NodeID) Desc {
	d.Config = replication.Configuration{Number: d.Config.Number + 1, Members: members, Old: old, Recovered: d.Config.Recovered}
	return d
}

// Step returns the change that leads to d's configuration. The argument sets StreamMoved.Named.
func (d Desc) Step(named string) *StreamMoved {
	return &StreamMoved{ID: d.ID, Named: named, From: d.Config.Number - 1, Members: d.Config.Members, Old: d.Config.Old, Pinned: d.Pinned}
}

// NodeNames returns the sorted names of nodes, separated by commas, for use in a message.
func (s *Snapshot) NodeNames(nodes []replication.NodeID) string {
	var names []string
	for _, id := range nodes {
		n, _ := s.NodeByID(id) // the lookup succeeds, because the fold never forgets a node that is a member of a stream
		names = append(names, quote.Line(n.Name))
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}
