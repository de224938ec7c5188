package state

import (
	"cmp"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/walle-log/walle/replication"
)

// View is what a node knows about the other nodes, in addition to the catalog. It is an input of placement, and is
// unrelated to a transaction's view of the catalog (draft.go). The zero value says that all nodes are connected, and
// that no stream has entries.
type View struct {
	Away func(replication.NodeID) bool // the node has been absent for so long that its replicas are replaced
	Down func(replication.NodeID) bool // the node is not connected now, and takes no new replicas
	// The field needy allows members on nodes that are down, if there are too few others. That way a new stream gets
	// three replicas even while one of three nodes restarts.
	needy bool
	// The field drained allows members on nodes that are drained, if there are too few others.
	drained bool
	// Young says that the cluster has had five nodes for less than SystemGrowsAfter, or not at all.
	Young bool
	Sizes *Sizes // nil: nothing is known of disks and replicas
	// Resting has the streams whose move was retried or reverted less than RetryAfter ago, with the time of that
	// event.
	Resting map[replication.StreamID]time.Time
	// BalanceWaits reports whether a move of d to members has to wait, given that its only purpose is balance.
	BalanceWaits func(d *Desc, members []replication.NodeID) bool
}

func (v *View) balanceWaits(d *Desc, members []replication.NodeID) bool {
	return v.BalanceWaits != nil && v.BalanceWaits(d, members)
}

func (v *View) isAway(n replication.NodeID) bool { return v.Away != nil && v.Away(n) }
func (v *View) isDown(n replication.NodeID) bool { return v.Down != nil && v.Down(n) }

// topology is the working state for choosing members: the nodes with their locations and loads. One is built for each
// statement or plan. Its loads are updated with each stream that is placed, so that later choices take earlier ones
// into account. One goroutine uses it.
type topology struct {
	snapshot *Snapshot
	view     View
	sizes    *Sizes // never nil
	sites    []site // in the order of Snapshot.nodes
	home     domain // the cluster's home region; 0 if none is set, or no node is in it

	mean     load    // the mean load of the nodes that accept replicas
	capacity float64 // the mean capacity of those nodes
	least    load    // the lowest load among those nodes, as a multiple of the mean

	// The next two fields are scratch space for choose, and are kept to save allocations.
	class    []class
	chosenIn []int // how many replicas have been chosen in each domain

	choices int // how often choose has been called
	best    map[spreadKey]spread
	steps   []Change                      // the changes planned so far
	planned map[replication.StreamID]bool // the streams whose moves those steps begin
}

// domain is a number that identifies a failure domain: a region, a zone or a host.
type domain int32

// site is a node, with everything that placement knows about it.
type site struct {
	id                 replication.NodeID
	hash               uint64
	region, zone, host domain
	regionName         string

	class class // the node's class for a stream that has no replica on it
	stays bool  // the node may keep its replicas
	lost  bool  // the node was dropped
	gone  bool  // the node was dropped, or has long been absent
	down  bool  // the node is gone, or not connected

	burden
}

func (s *site) isLeft() bool { return !s.stays }
func (s *site) isGone() bool { return s.gone }
func (s *site) isDown() bool { return s.down }

// isClosed reports whether the node accepts no new replicas now, however much free space it has.
func (s *site) isClosed() bool { return s.class != other && s.class != unlocated }

func (s *site) distanceTo(o *site) Distance {
	switch {
	case s.host == o.host:
		return SameHost
	case s.zone == o.zone:
		return SameZone
	case s.region == o.region:
		return SameRegion
	}
	return OtherRegion
}

func (s *Snapshot) topology(v View) *topology {
	t := &topology{
		snapshot: s, view: v, sizes: cmp.Or(v.Sizes, &Sizes{}),
		sites: make([]site, len(s.nodes)), class: make([]class, len(s.nodes)),
		best: make(map[spreadKey]spread), planned: make(map[replication.StreamID]bool),
	}
	type label struct {
		within domain // 0 for a region
		name   string
	}
	domains := make(map[label]domain, len(s.nodes))
	number := func(l label) domain {
		if domains[l] == 0 {
			domains[l] = domain(len(domains) + 1)
		}
		return domains[l]
	}
	located := s.Located()
	for i := range s.nodes {
		n := &s.nodes[i]
		region := number(label{0, located[i].Region})
		zone := number(label{region, located[i].Zone})
		gone := n.state == NodeDropped || v.isAway(n.ID)
		t.sites[i] = site{
			id: n.ID, hash: xxhash.Sum64String(n.Name),
			region: region, zone: zone, host: number(label{zone, n.HostName()}), regionName: n.Region,
			class: s.classOf(n, &v), stays: n.state == NodeActive && !gone,
			lost: n.state == NodeDropped, gone: gone, down: gone || v.isDown(n.ID),
		}
	}
	if s.home != "" {
		t.home = domains[label{0, s.home}]
	}
	t.chosenIn = make([]int, len(domains)+1)
	t.markUnlocated(func(i int) (domain, domain, string) { return 0, t.sites[i].region, located[i].Region })
	t.markUnlocated(func(i int) (domain, domain, string) { return t.sites[i].region, t.sites[i].zone, located[i].Zone })
	t.weigh()
	return t
}

// classOf returns the class of a node for a stream that has no replica on it. A node that was admitted but has not
// started yet gets no replicas, because it has not announced its region and zone.
func (s *Snapshot) classOf(n *stateNode, v *View) class {
	switch {
	case n.state == NodeDropped || v.isAway(n.ID) || n.Newest == 0 && s.cluster >= VersionMembership:
		return never
	case n.state == NodeDraining && !v.drained:
		return never
	case n.state == NodeDraining && v.isDown(n.ID):
		return drainedDown
	case n.state == NodeDraining:
		return drained
	case !v.isDown(n.ID):
		return other
	case v.needy:
		return lastResort
	}
	return never
}

// markUnlocated finds the nodes whose region or zone the operator seems to have forgotten. If such a node counted as a
// domain of its own, it would get a replica of every stream. But the unlabelled nodes do form a domain if there are at
// least as many of them as in an average labelled domain: a cluster may have begun without labels, and added other
// sites later.
func (t *topology) markUnlocated(label func(site int) (within, own domain, name string)) {
	counts := make([]struct{ nodes, labelledNodes, labels int }, len(t.chosenIn))
	for i := range t.sites {
		if t.sites[i].lost {
			continue
		}
		within, own, name := label(i)
		counts[own].nodes++
		if name == "" {
			continue
		}
		counts[within].labelledNodes++
		if counts[own].nodes == 1 {
			counts[within].labels++
		}
	}
	for i := range t.sites {
		within, own, name := label(i)
		few := counts[own].nodes*counts[within].labels < counts[within].labelledNodes
		if name == "" && few && t.sites[i].class == other {
			t.sites[i].class = unlocated
		}
	}
}

// topology.index returns a node's index in t.sites, and the method site returns the element at that index. The node
// must be in the catalog, as all members are.
func (t *topology) index(n replication.NodeID) int  { return t.snapshot.nodeAt[n] }
func (t *topology) site(n replication.NodeID) *site { return &t.sites[t.index(n)] }

// topology.where returns those of the given nodes that meet a condition, or nil if none does.
func (t *topology) where(nodes []replication.NodeID, is func(*site) bool) (found []replication.NodeID) {
	for _, n := range nodes {
		if is(t.site(n)) {
			found = append(found, n)
		}
	}
	return found
}

// isOpenTo reports whether a node, which may have left the catalog, is allowed to get a replica of d now.
func (t *topology) isOpenTo(d *Desc, n replication.NodeID) bool {
	i := t.snapshot.nodeIndex(n)
	return i >= 0 && !t.sites[i].isClosed() && d.within(t.sites[i].regionName)
}
