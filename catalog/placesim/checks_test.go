package placesim

import (
	"slices"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

func (f *fleet) checkCopy(d state.Desc, to *node) {
	f.fullest = max(f.fullest, to.used/to.disk)
	if to.free() < 1.5*reserve {
		f.failf("the copy of %s fills %s", d.Name, to.Name)
	}
}

func (f *fleet) checkDisks() {
	for _, n := range f.where((*node).serves) {
		f.fullest = max(f.fullest, n.used/n.disk)
		if n.free() < reserve {
			f.failf("%s is full, and its zone is at %.0f%%", n.Name, 100*fillOf(f.neighbours(n, state.SameZone)))
		}
	}
}

// closeness counts the pairs of nodes in one region, in one zone and on one host, as the digits of one number.
func (f *fleet) closeness(nodes []replication.NodeID) (sum int) {
	worth := [...]int{state.SameHost: 1_01_01, state.SameZone: 1_01_00, state.SameRegion: 1_00_00, state.OtherRegion: 0}
	for i, a := range nodes {
		for _, b := range nodes[:i] {
			sum += worth[f.node(a).DistanceTo(f.node(b).Node)]
		}
	}
	return sum
}

func allows(d state.Desc, n *node) bool {
	return d.Regions == nil || slices.Contains(d.Regions, n.Region)
}

// substitute returns one of the candidates that could replace a member of d with a closeness of at most limit.
func (f *fleet) substitute(d state.Desc, member int, candidates []*node, limit int) *node {
	members := slices.Clone(d.Config.Members)
	for _, n := range candidates {
		members[member] = n.ID
		if n.serves() && allows(d, n) && !d.Config.Has(n.ID) && f.closeness(members) <= limit {
			return n
		}
	}
	return nil
}

// checkMove checks a move that begins.
func (f *fleet) checkMove(d state.Desc) {
	before, after := f.closeness(d.Config.Old), f.closeness(d.Config.Members)
	narrows := after > before && len(d.Config.Members) == len(d.Config.Old) && !d.Pinned
	forced := slices.ContainsFunc(d.Config.Old, func(n replication.NodeID) bool { return !f.node(n).serves() })
	for i, m := range d.Config.Members {
		switch {
		case slices.Contains(d.Config.Old, m):
		case !allows(d, f.node(m)):
			f.failf("%s leaves its regions: %v", d.Name, d.Config)
		case narrows && (!forced || f.substitute(d, i, f.nodes, before) != nil):
			f.failf("%s loses spread by choice: %v", d.Name, d.Config)
		}
	}
}

func (f *fleet) checkNewPlanner() {
	f.cursor = state.PlanCursor{}
	if f.settle() > 0 {
		f.failf("a new planner moves replicas of a fleet at rest")
	}
}

// rest lets the moves end, and checks where the replicas are then.
func (f *fleet) rest() {
	f.settle()
	// The search for a better node is slow, so a large fleet gets a sample.
	stride := 1 + len(f.streams)/100
	for i := f.week % stride; i < len(f.streams); i += stride {
		f.checkAtRest(f.streams[i])
	}
}

func (f *fleet) checkAtRest(s *stream) {
	d, _ := f.fold.Now().StreamByID(s.id)
	hasRoom := func(n *node) bool { return n.serves() && n.used+f.sizes[s.id] < 0.8*n.disk }
	leaving := slices.DeleteFunc(slices.Clone(d.Config.Members), func(n replication.NodeID) bool { return f.node(n).serves() })
	if len(leaving) > 1 || d.Config.Old != nil {
		return // it may have no majority
	}
	for _, pin := range s.pins {
		if len(leaving) == 0 && !d.Config.Has(pin) && hasRoom(f.node(pin)) {
			f.failf("%s is pinned to %v, and stays on %v", d.Name, s.pins, d.Config.Members)
		}
	}
	limit, roomy := f.closeness(d.Config.Members), f.where(hasRoom)
	if len(leaving) == 0 {
		limit-- // only a better spread is a reason to move
	}
	for i, m := range d.Config.Members {
		if d.Pinned || limit < 0 || (len(leaving) > 0 && m != leaving[0]) {
			continue
		}
		if n := f.substitute(d, i, roomy, limit); n != nil {
			f.failf("%s stays on %v, although %s could replace %v", d.Name, d.Config.Members, n.Name, m)
		}
	}
}
