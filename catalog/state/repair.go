package state

import (
	"iter"
	"maps"
	"slices"

	"github.com/walle-log/walle/replication"
)

// repairCursor is a position in a round over the streams that have to leave a node. A round consists of passes. Each
// pass handles the streams with a certain number of live members, lowest number first, so that scarce space goes to
// the streams that are closest to losing data.
type repairCursor struct {
	live  int    // the number of live members that this pass handles
	next  int    // the lowest number of live members above the field live that this pass has seen; 0 if none
	after placed // the last stream that this pass has visited
	// booked has the bytes of the moves that this round has put off because their nodes were busy. Later streams must not
	// get that room. The map is never changed in place.
	booked map[replication.NodeID]float64
}

// repair moves replicas away from nodes that are drained, dropped or absent for long.
func (t *topology) repair(from *repairCursor) {
	booked := make(map[replication.NodeID]float64)
	maps.Copy(booked, from.booked)
	for i := range t.sites {
		t.book(&t.sites[i], booked[t.sites[i].id])
	}
	enough := t.choices + choicesMax
	for d := range t.leaving(from) {
		move := t.replaced(d)
		if move.Config.Old != nil && t.canChange(d) && !t.begin(d, move.Config.Members, copiesAtOnce) {
			for _, n := range Except(move.Config.Members, d.Config.Members) {
				booked[n] += t.sizes.Of[d.ID]
				t.book(t.site(n), t.sizes.Of[d.ID])
			}
		}
		if t.choices > enough {
			from.booked = booked
			return
		}
	}
}

// leaving yields the streams in the rest of the current round, except those that are already moving. It advances the
// cursor, and resets it at the end of the round.
func (t *topology) leaving(from *repairCursor) iter.Seq[*Desc] {
	return func(yield func(*Desc) bool) {
		nodes := t.where(t.snapshot.NodeIDs(), (*site).isLeft)
		slices.Sort(nodes)
		for t.pass(nodes, from, yield) {
			*from = repairCursor{live: from.next}
			if from.live == 0 {
				return
			}
		}
	}
}

// pass yields the rest of one pass over the streams on some nodes, and reports whether it has reached the end.
func (t *topology) pass(nodes []replication.NodeID, from *repairCursor, yield func(*Desc) bool) bool {
	for _, n := range nodes {
		if n < from.after.node {
			continue
		}
		if n > from.after.node {
			from.after = placed{node: n}
		}
		for d := range t.snapshot.on(n, from.after.stream) {
			from.after.stream = d.ID
			if d.Config.Old != nil || t.where(d.Config.Members, (*site).isLeft)[0] != n {
				continue
			}
			live := len(d.Config.Members) - len(t.where(d.Config.Members, (*site).isDown))
			if live > from.live && (from.next == 0 || live < from.next) {
				from.next = live
			}
			if live == from.live && !yield(d) {
				return false
			}
		}
	}
	return true
}

// replaced returns the move that takes the members of d off the nodes that they have to leave.
func (t *topology) replaced(d *Desc) Move {
	members, shortage := t.place(request{Desc: d, replicas: len(d.Config.Members), keep: true, margin: growthMargin})
	if len(members) < len(d.Config.Members) || slices.Equal(members, d.Config.Members) {
		return Move{Desc: *d}
	}
	if shortage.Exists() && t.restoresLostDisk(d, members) {
		shortage = Shortage{}
	}
	if shortage.Exists() {
		if fewer, ok := t.replacedOne(d); ok {
			return d.moveTo(fewer, Shortage{})
		}
	}
	return d.moveTo(members, shortage)
}

// restoresLostDisk reports whether a move only replaces dropped members, and leaves the new members not much fuller
// than the remaining ones. Such a copy needs no margin of free space. Otherwise a cluster that is nearly full could
// not replace a dead disk with one of the same size.
func (t *topology) restoresLostDisk(d *Desc, members []replication.NodeID) bool {
	if t.where(Except(d.Config.Members, members), func(s *site) bool { return !s.lost }) != nil {
		return false
	}
	roomiest := 0.0
	for _, m := range t.where(d.Config.Members, func(s *site) bool { return !s.lost }) {
		roomiest = max(roomiest, t.site(m).free)
	}
	tooFull := func(s *site) bool { return s.free-t.sizes.Of[d.ID] < max(roomiest/2, continueReserves*s.reserve) }
	return t.keepsSpread(d, members) && t.where(Except(members, d.Config.Members), tooFull) == nil
}

// replacedOne handles a stream with several members that have to leave, when there is no room to replace them all. It
// returns the members after one of them is replaced, if there is room for that. It picks the member whose replacement
// gives the best spread, and prefers an absent member among equals. A dropped member cannot be among those that stay.
func (t *topology) replacedOne(d *Desc) (members []replication.NodeID, ok bool) {
	leaving := t.where(d.Config.Members, (*site).isLeft)
	gone := t.where(leaving, (*site).isGone)
	for _, m := range slices.Concat(gone, Except(leaving, gone)) {
		later := Except(leaving, []replication.NodeID{m})
		if later == nil || t.where(later, func(s *site) bool { return s.lost }) != nil {
			continue
		}
		rest := *d
		rest.Config.Members = Except(d.Config.Members, later)
		move := t.replaced(&rest)
		next := Except(slices.Concat(move.Config.Members, later), nil)
		if move.Config.Old != nil && (members == nil || t.spread(d, next).compare(t.spread(d, members)) < 0) {
			members = next
		}
	}
	return members, members != nil
}

// leaves reports whether a member of d has to leave its node.
func (t *topology) leaves(d *Desc) bool { return t.where(d.Config.Members, (*site).isLeft) != nil }

// canChange reports whether d has the majority that a change of its members needs. Without it, a move would only
// reserve space and copying capacity that other streams could use.
func (t *topology) canChange(d *Desc) bool {
	return d.Config.Majority(func(n replication.NodeID) bool { return !t.site(n).gone })
}
