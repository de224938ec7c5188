package state

import (
	"cmp"

	"github.com/walle-log/walle/replication"
)

// Factor returns a stream's replication factor: how many replicas it should have. After a recovery, the stream has
// fewer than that. For a stream that was created while there were too few nodes, the factor rises only as nodes are
// added.
func (s *Snapshot) Factor(d Desc) int {
	wanted := d.Recovery.TargetReplicas
	switch {
	case d.ID == replication.SystemStream && s.widest > 0 && s.widest <= s.nodesFor(&d):
		wanted = s.widest
	case wanted == 0:
	case d.ID == replication.SystemStream: // if the cluster stays smaller than it was, three replicas are enough
		wanted = min(wanted, cmp.Or(s.widest, replicasDefault))
	case d.Recovery.Survivors == nil && !d.PendingMove.Reverted:
		wanted = min(wanted, s.nodesFor(&d))
	}
	return max(wanted, len(d.Config.Members))
}

// nodesFor returns how many nodes are in the regions of d. Drained nodes are counted, because otherwise draining a
// node would lower the Factor and hide a missing replica.
func (s *Snapshot) nodesFor(d *Desc) (nodes int) {
	for i := range s.nodes {
		if n := &s.nodes[i]; n.state != NodeDropped && d.within(n.Region) {
			nodes++
		}
	}
	return nodes
}

// ActiveNodes returns how many nodes take new replicas.
func (s *Snapshot) ActiveNodes() (nodes int) {
	for i := range s.nodes {
		if s.nodes[i].state == NodeActive {
			nodes++
		}
	}
	return nodes
}

// lacking returns the next moves for the streams that are not moving, but have fewer replicas than their Factor or a
// reverted PendingMove. It leaves out the streams with a member that has to leave its node: evacuate handles those.
func (t *topology) lacking() (moves []Move) {
	s := t.snapshot
	lacks := func(d *Desc) bool {
		return d.Config.Old == nil && (d.PendingMove.Reverted || s.Factor(*d) > len(d.Config.Members)) && !t.leaves(d)
	}
	if d := s.SystemDesc(); lacks(&d) {
		d, _ = t.placeSystem()
		moves = append(moves, Move{Desc: d})
	}
	s.fewer.Scan(func(_ replication.StreamID, d *Desc) bool {
		if lacks(d) {
			move, _ := t.refilled(d)
			moves = append(moves, move)
		}
		return true
	})
	return moves
}

// refill starts moves that add missing replicas, and retries reverted moves. A stream lacks replicas after a
// recovery, or if it was created while there were too few nodes. placeSystem does the same for the system stream.
func (t *topology) refill(from *replication.StreamID) {
	t.resume(t.snapshot.fewer, from, func(d *Desc) {
		move, retries := t.refilled(d)
		switch members := move.Config.Members; {
		case move.Config.Old == nil:
		case !retries:
			t.begin(d, members, copiesAtOnce)
		case t.wellOn(members) && t.admit(d, members, copiesAtOnce):
			t.steps = append(t.steps, d.retry(members))
		}
	})
}

// refilled returns the next move of d, and whether that move retries d's PendingMove. If there is room for only some
// of the missing replicas, the move adds those.
func (t *topology) refilled(d *Desc) (move Move, retries bool) {
	move.Desc = *d
	if d.PendingMove.Reverted {
		if members := t.requested(d); members != nil {
			return d.moveTo(members, t.shortage(d, members, noMargin)), true
		}
	}
	for replicas := min(d.Recovery.TargetReplicas, t.usable(d)); replicas > len(d.Config.Members); replicas-- {
		move = d.moveTo(t.place(request{Desc: d, replicas: replicas, keep: true, margin: noMargin}))
		if move.Config.Old != nil {
			break
		}
	}
	return move, false
}
