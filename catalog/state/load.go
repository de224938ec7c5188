package state

import (
	"math"
	"slices"

	"github.com/walle-log/walle/replication"
)

// load measures how much a node holds, in two dimensions.
type load struct {
	replicas float64
	fill     float64 // the used fraction of the node's disk
}

// burden is what a node will hold once the replicas that are moving between nodes have arrived.
type burden struct {
	replicas float64
	bytes    float64 // the total size of those replicas
	capacity float64 // how many bytes of replicas the node can have
	load     load    // as a multiple of the mean
	coming   float64 // the replicas that are being copied to the node, weighted by effortOf

	measured   bool    // the node has reported the figures below
	free       float64 // free bytes; a leaving replica is not counted, since its deletion may take long
	reserve    float64 // the free bytes below which the node refuses appends
	nearlyFull bool    // the disk is nearly full now, regardless of the moves in progress
}

const (
	// replicasMargin and fillMargin are the least that a move has to gain if its only purpose is to balance the nodes.
	// They are fractions of the mean load. Without these margins, nodes with about equal loads would exchange replicas.
	// fillMargin is larger because the sizes of replicas are estimates, and moving bytes costs more.
	replicasMargin = 0.05
	fillMargin     = 0.1
	// bytesMin is the average number of bytes per node below which placement ignores how full the disks are.
	bytesMin = 64 << 20
	// copyWeight is what a copy in progress adds to a node's load. It spreads the replicas of a lost node over many
	// other nodes, so that they are rebuilt sooner.
	copyWeight = 0.01
	// busyWeight is added to the weight of a node that is already receiving copiesAtOnce replicas, so that it ranks
	// last.
	busyWeight = 1e6
	// Copying a replica of up to smallBytes counts as the fraction smallEffort of copying a large one.
	smallBytes  = 1 << 20
	smallEffort = 1.0 / 16
)

// weigh computes the loads of all nodes. Replicas that are leaving a node are not counted.
func (t *topology) weigh() {
	var measured, room float64
	for i := range t.sites {
		s := &t.sites[i]
		used := t.sizes.usage[s.id]
		s.replicas, s.bytes = float64(t.snapshot.StreamsOn(s.id)), used.held
		if disk, ok := t.sizes.Disks[s.id]; ok {
			s.measured, s.free, s.reserve = true, disk.Free-used.incoming, disk.Reserve
			s.capacity = s.bytes + max(s.free+used.outgoing-s.reserve, 1)
			s.nearlyFull = disk.Free < leaveReserves*disk.Reserve
			measured++
			room += s.capacity - s.bytes
		}
	}
	for i := range t.sites {
		if s := &t.sites[i]; !s.measured { // a node that is slow to answer must not look full
			s.capacity = s.bytes + max(room, 1)/max(measured, 1)
		}
	}
	t.snapshot.moving.Scan(func(_ replication.StreamID, d *Desc) bool {
		for _, m := range d.Config.Nodes() {
			if !slices.Contains(d.Config.Members, m) {
				t.site(m).replicas--
			} else if !slices.Contains(d.Config.Old, m) {
				t.site(m).coming += t.effortOf(d)
			}
		}
		return true
	})
	t.average()
}

// average computes the mean load of the nodes that accept replicas, and each node's load relative to that mean.
func (t *topology) average() {
	var nodes, bytes float64
	for i := range t.sites {
		if s := &t.sites[i]; s.class == other {
			nodes++
			bytes += s.bytes
			t.capacity += s.capacity
			t.mean.replicas += s.replicas
			t.mean.fill += s.bytes / s.capacity
		}
	}
	t.mean.replicas /= max(nodes, 1)
	t.mean.fill /= max(nodes, 1)
	t.capacity /= max(nodes, 1)
	if bytes < nodes*bytesMin {
		t.mean.fill = 0
	}
	t.least = load{replicas: math.Inf(1), fill: math.Inf(1)}
	for i := range t.sites {
		s := &t.sites[i]
		t.setLoad(s)
		if s.class == other {
			t.least = load{min(t.least.replicas, s.load.replicas), min(t.least.fill, s.load.fill)}
		}
	}
}

func (t *topology) setLoad(s *site) {
	s.load.replicas = s.replicas / max(t.mean.replicas, 1)
	if t.mean.fill > 0 {
		s.load.fill = s.bytes / s.capacity / t.mean.fill
	}
}

// weight returns the cost of putting a replica on a node. share is the replica's contribution to the load. The cost
// is high for a large replica on a full disk, and for a small replica on a node that already has many.
func (s *site) weight(share load) float64 {
	busy := copyWeight * s.coming
	if s.coming >= copiesAtOnce {
		busy = busyWeight
	}
	return share.replicas*(s.load.replicas+busy) + share.fill*(s.load.fill+busy)
}

// effortOf returns how much copying a stream counts towards copiesAtOnce. A small stream counts for little, because
// its move mostly waits for round trips and for the next plan.
func (t *topology) effortOf(d *Desc) float64 {
	if size, known := t.sizes.Of[d.ID]; known && size <= smallBytes {
		return smallEffort
	}
	return 1
}

// shareOf returns what a replica of a stream adds to the load of a node, on average.
func (t *topology) shareOf(d *Desc) load {
	share := load{replicas: 1 / max(t.mean.replicas, 1)}
	if t.mean.fill > 0 {
		share.fill = t.sizes.Of[d.ID] / t.capacity / t.mean.fill
	}
	return share
}

// expect updates the nodes' loads for a move that is about to begin, and that gives stream d the given members.
func (t *topology) expect(d *Desc, members []replication.NodeID) {
	size := t.sizes.Of[d.ID]
	for _, m := range Except(d.Config.Members, members) {
		s := t.site(m)
		s.replicas--
		s.bytes = max(s.bytes-size, 0)
		t.setLoad(s)
	}
	for _, m := range Except(members, d.Config.Nodes()) {
		s := t.site(m)
		s.replicas++
		s.coming += t.effortOf(d)
		t.book(s, size)
	}
}

// book increases a node's load by the bytes that the node is going to receive.
func (t *topology) book(s *site, bytes float64) {
	s.bytes += bytes
	s.free -= bytes
	t.setLoad(s)
}

// relieved returns the members of a stream after a move of one replica to a node with less load. ok is false if no
// move gains enough.
//
// A node has two loads: its number of replicas, and the fill of its disk. A move has a gain if it lowers the sum of the
// squares of all these loads. No move may worsen the stream's spread, which is how well its replicas are separated over
// regions, zones and hosts. A balancing move thus always lowers that sum, and gives no reason for a later move to
// repair the spread. So the moves come to an end, as long as the streams stay as they are. It would be simpler to move
// a replica whenever one of the two loads improves, but then the next plan could move the replica back for the sake of
// the other load.
//
// Some moves are urgent, and need no gain. Each node should keep some free space for its replicas to grow, its margin
// (see room.go). If the replicas have grown into that margin, the node hands large replicas to other nodes. Those
// replicas do not come back, because a balancing move must leave a wider margin on its target. Moving a small replica
// frees hardly any space, so small replicas stay until the node is about to refuse their appends. Only urgent moves may
// take a stream's majority to another region, or begin while the nodes are slow.
func (t *topology) relieved(d *Desc) (members []replication.NodeID, ok bool) {
	share, large := t.shareOf(d), t.sizes.Of[d.ID] > smallBytes
	for _, m := range d.Config.Members {
		from := t.site(m)
		urgent, margin := large && from.isOvergrown(), balanceMargin
		if !large && from.nearlyFull {
			urgent = true
			// A consumer's log may use a disk's reserve, so with noMargin it would seem to fit even on another full
			// node. It therefore keeps balanceMargin.
			if !d.usesReserve() {
				margin = noMargin
			}
		}
		if !urgent && (t.planned[d.ID] || gain(share, from.load, t.least, load{}) <= 0) {
			continue
		}
		next, ok := t.movedOff(d, m, margin)
		if !ok {
			continue
		}
		to := t.site(Except(next, d.Config.Members)[0])
		known := to.class == other && (to.measured || !large)
		if urgent || (known && t.gainOf(share, from, to) > 0 && t.keepsMajority(d, next) && !t.view.balanceWaits(d, next)) {
			return next, true
		}
	}
	return nil, false
}

// isOvergrown reports whether the replicas that stay on a node have grown into the free space that the node should
// keep for their growth.
func (s *site) isOvergrown() bool {
	return s.measured && s.capacity < (beginReserves-1)*s.reserve+float64(1+growthMargin)*s.bytes
}

// movedOff returns the members of d with the given node replaced by another one. ok is false if no node has room for
// the replica, other than nodes that would leave the replicas less well separated over regions, zones and hosts.
func (t *topology) movedOff(d *Desc, from replication.NodeID, m margin) (members []replication.NodeID, ok bool) {
	r := request{Desc: d, replicas: len(d.Config.Members), keep: true, without: []replication.NodeID{from}, margin: m}
	members, shortage := t.place(r)
	return members, len(members) == r.replicas && !shortage.Exists() && t.keepsSpread(d, members)
}

// gainOf returns the gain of moving a share of the load from one site to another. The same bytes change the fill of a
// small disk more than that of a large one.
func (t *topology) gainOf(share load, from, to *site) float64 {
	disks := (t.capacity/from.capacity + t.capacity/to.capacity) / 2
	return gain(share, from.load, to.load, load{share.replicas, share.fill * disks})
}

// gain returns the benefit of moving a share of the load from one node to another. Each node's load changes by step,
// so their difference shrinks by twice that. The result is above 0 if the benefit exceeds replicasMargin and
// fillMargin.
func gain(share, from, to, step load) float64 {
	return share.replicas*(from.replicas-to.replicas-step.replicas-replicasMargin) +
		share.fill*(from.fill-to.fill-step.fill-fillMargin)
}
