package state

import (
	"slices"
	"strings"

	"github.com/walle-log/walle/replication"
)

const (
	// copiesAtOnce is how many replicas may be copied to a node at a time, so that copying leaves capacity for
	// appends. Small replicas count less: see effortOf.
	copiesAtOnce = 8
	// extraAtOnce is like copiesAtOnce, for moves that only improve the spread or the balance.
	extraAtOnce = 4
	// These two constants limit the work of one plan. lookedAt is how many streams the plan tries to improve.
	// choicesMax is how often each part of the plan may choose nodes. The next plan continues where this one stopped.
	lookedAt   = 2000
	choicesMax = 400
)

// PlanCursor is the position at which a plan stopped, so that the next plan can continue there.
type PlanCursor struct {
	repair repairCursor
	fewer  replication.StreamID // the position among the streams that lack replicas
	all    replication.StreamID // the position among all streams
	rounds [3]int               // how often each of the three positions above has wrapped around
}

// HasLapped reports whether the plans since an earlier position have made a whole round over all streams.
func (c PlanCursor) HasLapped(earlier PlanCursor) bool {
	for i, began := range earlier.atBeginning() {
		if rounds := c.rounds[i] - earlier.rounds[i]; rounds == 0 || (rounds == 1 && !began) {
			return false
		}
	}
	return true
}

func (c PlanCursor) atBeginning() [3]bool {
	return [3]bool{c.repair.after == placed{}, c.fewer == 0, c.all == 0}
}

// Plan returns the next changes of members. The result depends only on the snapshot, the view, and the cursor of the
// previous plan. More urgent changes are planned first, so they get the free space first.
func (s *Snapshot) Plan(v View, from *PlanCursor) []Change {
	t := s.topology(v)
	for _, d := range s.Moving() {
		if next, ok := t.redirected(d); ok {
			t.expect(&d, next.Config.Members)
			t.steps = append(t.steps, next.Step(""))
		} else if next, ok := t.takenBack(d); ok {
			t.steps = append(t.steps, next.Step(""))
		}
	}
	for i := range s.nodes {
		if n := &s.nodes[i]; n.state == NodeDropped && s.Replicas(n.ID) == 0 {
			t.steps = append(t.steps, &NodeChanged{ID: n.ID, State: nodeRemoved})
		}
	}
	if d, ok := t.placeSystem(); ok {
		t.steps = append(t.steps, d.Step(""))
	}
	t.refill(&from.fewer)
	t.repair(&from.repair)
	t.improve(&from.all)
	for i, ended := range from.atBeginning() {
		if ended {
			from.rounds[i]++
		}
	}
	return t.steps
}

// begin adds the first step of a move to the plan, if admit allows it.
func (t *topology) begin(d *Desc, members []replication.NodeID, atOnce float64) bool {
	admitted := t.admit(d, members, atOnce)
	if admitted {
		t.steps = append(t.steps, d.with(members, d.Config.Members).Step(""))
	}
	return admitted
}

// admit reports whether a move may begin, and if so adds its effect to the loads. It refuses if the stream is already
// in the plan, is recovering or was tried a moment ago, or if a new member is already receiving atOnce replicas.
func (t *topology) admit(d *Desc, members []replication.NodeID, atOnce float64) bool {
	busy := t.where(members, func(s *site) bool { return s.coming >= atOnce && !d.Config.Has(s.id) })
	if busy != nil || t.planned[d.ID] || d.IsRecovering() || !t.view.Resting[d.ID].IsZero() {
		return false
	}
	t.planned[d.ID] = true
	t.expect(d, members)
	return true
}

// redirected handles a move in progress to members that are dropped or have long been absent, and so will never have
// a copy. It returns the move with other nodes in their place. If there are no other nodes, it returns the move
// reverted. ok is false if the move continues unchanged.
//
// The old members stay the same, so every majority of the next configuration intersects every majority of the current
// one.
func (t *topology) redirected(d Desc) (next Desc, ok bool) {
	gone := t.where(d.Config.Members, (*site).isGone)
	if gone == nil {
		return d, false
	}
	r := request{Desc: &d, replicas: len(d.Config.Members), keep: true, without: gone, margin: growthMargin}
	switch members, shortage := t.place(r); {
	case slices.Equal(members, d.Config.Old), t.narrowsByChoice(&d, members):
	case len(members) == r.replicas && !shortage.Exists():
		return d.with(members, d.Config.Old), true
	case t.where(gone, func(s *site) bool { return s.lost || !slices.Contains(d.Config.Old, s.id) }) == nil:
		return d, false // only old members are absent, and the change can finish without them
	}
	return d.with(d.Config.Old, nil), true
}

// narrowsByChoice reports whether the move of d is optional, and redirecting it to members would separate the replicas
// less well over regions, zones and hosts than before the move.
func (t *topology) narrowsByChoice(d *Desc, members []replication.NodeID) bool {
	old := d.Config.Old
	forced := d.PendingMove.Members != nil || len(old) != len(members) || t.where(old, (*site).isLeft) != nil
	return !forced && t.spread(d, members).compare(t.spread(d, old)) > 0
}

// resume visits the next streams of a list, as many as one plan has time for, and advances the cursor.
func (t *topology) resume(streams sortedMap[replication.StreamID, *Desc], from *replication.StreamID, visit func(*Desc)) {
	left, enough, first := lookedAt, t.choices+choicesMax, *from
	*from = 0
	streams.Ascend(first, func(id replication.StreamID, d *Desc) bool {
		if left == 0 || t.choices > enough {
			*from = id
			return false
		}
		left--
		visit(d)
		return true
	})
}

// improve moves consumers to follow their streams, and moves other replicas whenever the method improved finds a
// better node.
func (t *topology) improve(from *replication.StreamID) {
	t.resume(t.snapshot.byID, from, func(d *Desc) {
		if p, ok := t.following(d); ok {
			if t.canChange(d) && (p.Members == nil || t.admit(d, p.Members, copiesAtOnce)) {
				t.steps = append(t.steps, &StreamAltered{ID: d.ID, Place: p})
			}
		} else if members, ok := t.improved(d); ok {
			t.begin(d, members, extraAtOnce)
		}
	})
}

// improved returns better members for a stream that does not have to move.
func (t *topology) improved(d *Desc) (members []replication.NodeID, ok bool) {
	if d.Config.Old != nil || d.PendingMove.Reverted || !t.wellOn(d.Config.Members) {
		return nil, false
	}
	// An absent member is removed before its successor has copied the entries. If the successor then runs short of
	// room, there is no move left to revert, so the replica moves on to another node.
	if short := t.view.RunsShort(d); short.Exists() {
		return t.movedOff(d, short.Node, growthMargin)
	}
	if d.Pinned {
		return t.returned(d)
	}
	if members, ok = t.spreadOut(d); ok {
		return members, true
	}
	if members, ok = t.broughtHome(d); ok {
		return members, true
	}
	return t.relieved(d)
}

// wellOn reports whether all given nodes are connected, and may keep their replicas.
func (t *topology) wellOn(nodes []replication.NodeID) bool {
	return t.where(nodes, (*site).isClosed) == nil
}

// keepsSpread reports whether members are spread at least as well as d's current members.
func (t *topology) keepsSpread(d *Desc, members []replication.NodeID) bool {
	return t.spread(d, members).compare(t.spread(d, d.Config.Members)) <= 0
}

// spreadOut returns the members with the best spread for which there is room. ok is false unless that spread is
// better than d's current one.
func (t *topology) spreadOut(d *Desc) (members []replication.NodeID, ok bool) {
	now := t.spread(d, d.Config.Members)
	if now == (spread{}) || t.bestSpread(d).compare(now) >= 0 {
		return nil, false
	}
	members, shortage := t.place(request{Desc: d, replicas: len(d.Config.Members), margin: growthMargin})
	return members, len(members) == len(d.Config.Members) && !shortage.Exists() && t.spread(d, members).compare(now) < 0
}

// spreadKey is what the best spread of a stream depends on.
type spreadKey struct {
	regions  string
	replicas int
}

// bestSpread returns the best spread that a stream with the regions and the number of replicas of d can have.
func (t *topology) bestSpread(d *Desc) spread {
	w := spreadKey{strings.Join(d.Regions, ","), len(d.Config.Members)}
	best, known := t.best[w]
	if !known {
		best = t.spread(d, t.choose(request{Desc: &Desc{Regions: d.Regions}, replicas: w.replicas}, false))
		t.best[w] = best
	}
	return best
}

// Settled reports whether no stream lacks a replica, and every replica is where it may stay.
func (s *Snapshot) Settled(away func(replication.NodeID) bool) bool {
	return s.fewer.Len() == 0 && !slices.ContainsFunc(s.nodes, func(n stateNode) bool {
		return n.state != NodeActive || away(n.ID) && s.Replicas(n.ID) > 0
	})
}
