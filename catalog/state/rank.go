package state

import (
	"cmp"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/walle-log/walle/replication"
)

// The method place makes every choice of nodes: for CREATE, ALTER and a restore, for drains, repairs and balancing, and
// for EXPLAIN. It picks one node at a time, each time the one with the best rank. The main goal is spread: the replicas
// should share as few regions, zones and hosts as possible. Hosts lie within zones, and zones within regions, so this
// greedy method finds the best spread.

// request asks for the members of a stream.
type request struct {
	*Desc
	replicas int
	keep     bool                 // keep the current members, even if another node would improve the spread
	without  []replication.NodeID // members to replace, whatever the state of their nodes
	margin   margin
}

// rank says how well a node suits the next replica of a stream. Ranks are compared field by field, and the lower one
// is better.
type rank struct {
	class    class
	distance Distance // the distance from the pinned member for which the node would stand in
	crowd    int      // how many chosen replicas are in the node's region, zone and host, packed in that order
	abroad   bool     // the replica would give the majority to another region than the stream's home
	fit      fit
	weight   float64 // the node's load, or the bytes that it lacks
	// The field lot breaks ties. It is a hash of the names, so that streams that are placed at the same time get
	// different nodes.
	lot uint64
}

func (a *rank) less(b *rank) bool {
	switch {
	case a.class != b.class:
		return a.class < b.class
	case a.distance != b.distance:
		return a.distance < b.distance
	case a.crowd != b.crowd:
		return a.crowd < b.crowd
	case a.abroad != b.abroad:
		return b.abroad
	case a.fit != b.fit:
		return a.fit < b.fit
	case a.weight != b.weight:
		return a.weight < b.weight
	}
	return a.lot < b.lot
}

// class says whether a node may hold a replica of a stream. The first class, never, rules a node out. The other
// classes are in order of preference.
type class uint8

const (
	never       class = iota
	member            // the node has a replica, which may stay
	other             // the node can take a new replica
	unlocated         // the node's labels seem to be missing, so it may fail together with any member
	lastResort        // the replica should leave the node, or the node is not connected
	full              // the node has no room for the replica
	drained           // the node should have no replicas
	drainedDown       // the node is drained, and not connected
)

// place returns the members that a stream should have, sorted; fewer than requested if there are not enough nodes. If
// it also returns a shortage, the move to these members has to wait for room.
//
// A node with room is preferred to a full node that would give a better spread. But a lack of room must not make the
// stream's current spread worse. Otherwise, when one zone is full, its replicas would silently move, and another zone
// would get the majority.
func (t *topology) place(r request) ([]replication.NodeID, Shortage) {
	best := t.choose(r, false)
	shortage := t.shortage(r.Desc, best, r.margin)
	if !shortage.Exists() {
		return best, shortage
	}
	roomy := t.choose(r, true)
	switch {
	case r.Config.Members == nil: // a new stream cannot wait for room
	case t.shortage(r.Desc, roomy, r.margin).Exists(), !t.canSettleFor(r, roomy, best):
		return best, shortage
	}
	return roomy, Shortage{}
}

// canSettleFor reports whether the stream should move to the given members, which have room now, instead of waiting
// until the best members have room.
func (t *topology) canSettleFor(r request, members, best []replication.NodeID) bool {
	if r.keep && len(Except(members, r.Config.Nodes())) < len(Except(best, r.Config.Nodes())) {
		return false // the members include a node that the stream has to leave, so their spread is misleading
	}
	for _, m := range members {
		sameRegion := func(b replication.NodeID) bool { return t.site(b).region == t.site(m).region }
		if r.Pinned && !slices.ContainsFunc(best, sameRegion) {
			return false
		}
	}
	now, then := t.spread(r.Desc, r.Config.Members), t.spread(r.Desc, members)
	now.outside = then.outside // entering the stream's regions does not make up for a lost zone
	return then.compare(now) <= 0 || then.compare(t.spread(r.Desc, best)) <= 0
}

// choose returns the nodes with the best ranks. Unless roomFirst is set, free space decides only among nodes with
// equal spread.
func (t *topology) choose(r request, roomFirst bool) []replication.NodeID {
	t.choices++
	t.classify(r)
	clear(t.chosenIn)
	members := make([]replication.NodeID, 0, r.replicas)
	take := func(i int) {
		s := &t.sites[i]
		t.class[i] = never
		t.chosenIn[s.region]++
		t.chosenIn[s.zone]++
		t.chosenIn[s.host]++
		members = append(members, s.id)
	}
	var absent []*site // pinned members that need a stand-in
	if r.keep && len(r.Config.Members) <= r.replicas {
		for _, m := range r.Config.Members {
			if i := t.index(m); t.class[i] == member {
				take(i)
			} else if r.Pinned {
				absent = append(absent, &t.sites[i])
			}
		}
	}
	for len(members) < r.replicas {
		var near *site
		if len(absent) > 0 {
			near, absent = absent[0], absent[1:]
		}
		i := t.pick(r, near, roomFirst)
		if i < 0 {
			break
		}
		if t.chosenIn[t.sites[i].host] > 0 && t.trustUnlocated() {
			i = t.pick(r, near, roomFirst)
		}
		take(i)
	}
	slices.Sort(members)
	return members
}

// trustUnlocated moves the nodes of class unlocated into the class named "other", and reports whether there were any.
// A node that may share a zone with a member is better than one that certainly shares a host.
func (t *topology) trustUnlocated() (found bool) {
	for i, c := range t.class {
		if c == unlocated {
			t.class[i], found = other, true
		}
	}
	return found
}

// pick returns the index of the node with the best rank, or -1 if no node is left. The parameter near is the pinned
// member that needs a stand-in, or nil.
func (t *topology) pick(r request, near *site, roomFirst bool) int {
	name, share, need := xxhash.Sum64String(r.Name), t.shareOf(r.Desc), t.needOf(r.Desc, r.margin)
	home := t.homeOf(r.Desc)
	picked, best := -1, rank{class: drainedDown + 1}
	for i := range t.sites {
		s, next := &t.sites[i], rank{class: t.class[i]}
		if next.class == never {
			continue
		}
		if next.class == member && !r.keep {
			next.class = other
		}
		if near != nil {
			next.distance = s.distanceTo(near)
		}
		next.crowd = t.chosenIn[s.region]<<20 | t.chosenIn[s.zone]<<10 | t.chosenIn[s.host]
		next.abroad = home != 0 && s.region != home && t.chosenIn[s.region] >= r.replicas/2
		if best.less(&next) { // the remaining fields can only make the rank worse
			continue
		}
		next.fit, next.weight = need.fitOn(s)
		switch {
		case next.fit != fitsNot:
			next.weight = s.weight(share)
		case roomFirst:
			next.class = max(next.class, full)
		}
		next.lot = (name ^ s.hash) * 0x9e3779b97f4a7c15
		if next.less(&best) {
			picked, best = i, next
		}
	}
	return picked
}

// classify sets the classes of the nodes for a stream.
func (t *topology) classify(r request) {
	for i := range t.sites {
		t.class[i] = never
		if s := &t.sites[i]; r.within(s.regionName) {
			t.class[i] = s.class
		}
	}
	for _, m := range r.without {
		t.class[t.index(m)] = never
	}
	for _, m := range r.Config.Old { // the move in progress has a reason to leave these nodes
		if i := t.index(m); !t.sites[i].gone {
			t.class[i] = lastResort
		}
	}
	shrinks := r.replicas < len(r.Config.Members) // when a stream shrinks, the members that are down leave first
	for _, m := range r.Config.Members {
		i := t.index(m)
		s := &t.sites[i]
		switch inside := r.within(s.regionName); {
		case s.lost || slices.Contains(r.without, m):
		case inside && s.stays && !(shrinks && s.down):
			t.class[i] = member
		case inside || r.keep:
			t.class[i] = lastResort
		}
	}
}

// within reports whether a stream may have replicas in a region.
func (d *Desc) within(region string) bool {
	return len(d.Regions) == 0 || slices.Contains(d.Regions, region)
}

// usable returns how many nodes are allowed to have a replica of a stream.
func (t *topology) usable(d *Desc) (usable int) {
	t.classify(request{Desc: d})
	for _, c := range t.class {
		if c != never {
			usable++
		}
	}
	return usable
}

// spread measures how well the replicas of a stream are separated. Spreads are compared field by field, and the lower
// one is better.
type spread struct {
	outside    int // replicas outside of the stream's regions
	sameRegion int // pairs of replicas in one region
	sameZone   int // pairs in one zone
	sameHost   int // pairs on one host
}

func (a spread) compare(b spread) int {
	return cmp.Or(a.outside-b.outside, a.sameRegion-b.sameRegion, a.sameZone-b.sameZone, a.sameHost-b.sameHost)
}

func (t *topology) spread(d *Desc, members []replication.NodeID) (sp spread) {
	for k, m := range members {
		a := t.site(m)
		if !d.within(a.regionName) {
			sp.outside++
		}
		for _, o := range members[:k] {
			switch a.distanceTo(t.site(o)) {
			case SameHost:
				sp.sameHost++
				fallthrough
			case SameZone:
				sp.sameZone++
				fallthrough
			case SameRegion:
				sp.sameRegion++
			}
		}
	}
	return sp
}
