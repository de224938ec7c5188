package state

import (
	"math"
	"slices"

	"github.com/walle-log/walle/replication"
)

// Move is a change of members that has not begun. Desc is the stream as it will be while it moves. If the move cannot
// begin, Config.Old is nil. The reason is then either the Shortage, or that no node is available for a replica.
type Move struct {
	Desc
	Shortage Shortage
}

func (d *Desc) moveTo(members []replication.NodeID, shortage Shortage) Move {
	if members == nil || shortage.Exists() {
		return Move{*d, shortage}
	}
	return Move{Desc: d.with(members, d.Config.Members)}
}

// Waiting lists the moves that are needed but have not begun. They are for the streams with a member that has to
// leave its node, the streams with too few members, and the consumers that have to follow their streams.
func (s *Snapshot) Waiting(v View) []Move {
	t := s.topology(v)
	moves := slices.Concat(t.lacking(), t.evacuate())
	listed := make(map[replication.StreamID]bool, len(moves))
	for i := range moves {
		listed[moves[i].ID] = true
	}
	s.consumers.Scan(func(_ string, d *Desc) bool {
		switch p, ok := t.following(d); {
		case p == nil || listed[d.ID]:
		case !ok:
			moves = append(moves, Move{Desc: *d})
		case p.Members != nil:
			moves = append(moves, d.moveTo(p.Members, Shortage{}))
		}
		return true
	})
	return moves
}

// evacuate returns the moves of all streams that have to leave a node, the system stream first, and adds their effect
// to the loads in t.
func (t *topology) evacuate() (moves []Move) {
	if d := t.snapshot.SystemDesc(); d.Config.Old == nil && t.leaves(&d) {
		d, _ = t.placeSystem()
		moves = append(moves, Move{Desc: d})
	}
	for d := range t.leaving(new(repairCursor)) {
		moves = append(moves, t.assumeReplaced(d))
	}
	return moves
}

// evacuateLater is like evacuate, for the streams whose present move has to end first.
func (t *topology) evacuateLater() (moves []Move) {
	for _, d := range t.snapshot.moving.Values() {
		if t.leaves(d) {
			moves = append(moves, t.assumeReplaced(new(d.with(d.Config.Members, nil))))
		}
	}
	return moves
}

func (t *topology) assumeReplaced(d *Desc) Move {
	move := t.replaced(d)
	if p, ok := t.following(d); ok && p.Members != nil && t.where(p.Members, (*site).isLeft) == nil {
		move = d.moveTo(p.Members, Shortage{}) // the consumer gets other regions
	}
	if move.Config.Old != nil && t.canChange(d) {
		t.expect(d, move.Config.Members)
	}
	return move
}

// Forecast predicts what the planner would do with the replicas of some nodes. It names streams by their labels.
type Forecast struct {
	Moves    []Desc   // the streams as they will be while they move
	Narrowed []string // streams whose spread gets worse, because no remaining node would keep it
	Stopped  []string // streams that cannot move, because they have no majority
	NoNode   []string // streams that stay, because no other node is allowed
	NoRoom   []string // streams that stay for lack of room
	Missing  uint64   // the sum of the field Missing in all Fills
	Fills    []Fill   // for each remaining node that has reported its space, sorted by name
}

// Fill says how full the disk of a node is, from 0 to 1, now and after the moves.
type Fill struct {
	Node       replication.NodeID
	Now, After float64
	Missing    uint64 // the additional free bytes that the node would need for its share of Forecast.NoRoom
}

// AfterDrain predicts what happens if a node is drained.
func (s *Snapshot) AfterDrain(v View, id replication.NodeID) Forecast {
	drained := *s
	drained.nodes = slices.Clone(s.nodes)
	drained.nodes[s.nodeIndex(id)].state = NodeDraining
	return drained.topology(v).forecast([]replication.NodeID{id})
}

// AfterLoss predicts what happens if the given nodes fail and do not return.
func (s *Snapshot) AfterLoss(v View, lost []replication.NodeID) Forecast {
	after := v
	after.Away = func(n replication.NodeID) bool { return slices.Contains(lost, n) || v.isAway(n) }
	return s.topology(after).forecast(lost)
}

func (t *topology) forecast(leaving []replication.NodeID) (f Forecast) {
	unplaced := make([]float64, len(t.sites))
	for _, move := range slices.Concat(t.evacuate(), t.evacuateLater()) {
		stays := func(n replication.NodeID) bool { return slices.Contains(move.Config.Members, n) }
		for move.Config.Old != nil && slices.ContainsFunc(leaving, stays) { // the move has replaced another member
			move = t.assumeReplaced(new(move.with(move.Config.Members, nil)))
		}
		switch d, _ := t.snapshot.Describe(move.ID); {
		case !slices.ContainsFunc(leaving, d.Config.Has):
		case !t.canChange(&d):
			f.Stopped = append(f.Stopped, d.Label())
		case move.Shortage.Exists():
			f.NoRoom = append(f.NoRoom, d.Label())
			unplaced[t.index(move.Shortage.Node)] += max(t.sizes.Of[d.ID], 1)
		case move.Config.Old == nil:
			f.NoNode = append(f.NoNode, d.Label())
		default:
			f.Moves = append(f.Moves, move.Desc)
			d.Regions = nil // a consumer may get other regions with its move
			if len(move.Config.Members) == len(d.Config.Members) && !t.keepsSpread(&d, move.Config.Members) {
				f.Narrowed = append(f.Narrowed, d.Label())
			}
		}
	}
	for i := range t.sites {
		s := &t.sites[i]
		if !s.measured || !s.stays {
			continue
		}
		disk := t.sizes.Disks[s.id]
		fill := Fill{Node: s.id, Now: 1 - disk.Free/disk.Total, After: 1 - s.free/disk.Total}
		if unplaced[i] > 0 {
			fill.Missing = uint64(math.Ceil(s.lacks(unplaced[i], growthMargin)))
		}
		f.Fills, f.Missing = append(f.Fills, fill), f.Missing+fill.Missing
	}
	return f
}
