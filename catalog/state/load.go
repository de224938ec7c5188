package state

import (
	"math"
	"slices"

	"github.com/walle-log/walle/replication"
)

// load is what a node has to carry.
type load struct {
	replicas float64
	fill     float64 // the used part of its disk
}

// burden is what a node carries when the moves under way have ended.
type burden struct {
	replicas float64
	bytes    float64 // of these replicas
	capacity float64 // how many bytes of replicas the node can have
	load     load    // as a multiple of the mean
	coming   float64 // replicas that are copied to it, by effortOf

	measured   bool    // the node has told what follows
	free       float64 // a replica that leaves frees nothing until it is deleted, which may take long
	reserve    float64
	nearlyFull bool // now, whatever the moves under way add or free
}

const (
	// replicasMargin and fillMargin are how much more than the mean a move has to gain, so that nodes that
	// are about equal do not exchange replicas. The sizes of replicas are estimates, and bytes cost more.
	replicasMargin = 0.05
	fillMargin     = 0.1
	// bytesMin is how many bytes a node has on average before they count.
	bytesMin = 64 << 20
	// copyWeight is what a copy under way adds to a node's load. So the replicas of a lost node go to
	// many others, and are there sooner.
	copyWeight = 0.01
	// busyWeight ranks a node last while it is already receiving copiesAtOnce replicas.
	busyWeight = 1e6
	// A replica of up to smallBytes counts as smallEffort of a large one.
	smallBytes  = 1 << 20
	smallEffort = 1.0 / 16
)

// weigh computes the loads of all nodes. Replicas that leave a node count no more.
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
		if s := &t.sites[i]; !s.measured { // a node that is only slow must not look full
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

// average compares the nodes that take replicas with each other.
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

// weight says how unwelcome a replica with a share is on a node: a large one where the disk is full, a small one
// where there are many.
func (s *site) weight(share load) float64 {
	busy := copyWeight * s.coming
	if s.coming >= copiesAtOnce {
		busy = busyWeight
	}
	return share.replicas*(s.load.replicas+busy) + share.fill*(s.load.fill+busy)
}

// effortOf returns how much the copy of a stream counts towards copiesAtOnce. The change of a small stream hardly does
// anything but wait for round trips, and the next plan.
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

// expect counts a move that begins.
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

// book counts bytes that a node is going to get.
func (t *topology) book(s *site, bytes float64) {
	s.bytes += bytes
	s.free -= bytes
	t.setLoad(s)
}

// relieved returns the members of a stream after a move of one replica to a node with less load. ok
// is false if no move gains enough.
//
// A gain is a smaller sum of the squares of all loads, where both the replicas and the fill of a node
// count. Every move makes that sum smaller, and none makes the spread worse, so the moves come to an
// end while the streams stay as they are. Rejected: to move for one of the two loads, whatever the
// other one becomes. The next plan could move the replica back.
//
// A node that has grown into its margin hands over large replicas without a gain. They do not come back, since balance
// leaves a wider margin. Small replicas free no space, so they stay until the node is about to refuse their appends. Only
// these urgent moves may take a majority to another region, or begin while the nodes are slow.
func (t *topology) relieved(d *Desc) (members []replication.NodeID, ok bool) {
	share, large := t.shareOf(d), t.sizes.Of[d.ID] > smallBytes
	for _, m := range d.Config.Members {
		from := t.site(m)
		urgent, margin := large && from.isOvergrown(), balanceMargin
		if !large && from.nearlyFull {
			urgent = true
			if !d.usesReserve() { // with a lower margin, a consumer would fit on another full node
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

// isOvergrown reports whether the replicas that stay on a node have grown into its margin.
func (s *site) isOvergrown() bool {
	return s.measured && s.capacity < (beginReserves-1)*s.reserve+float64(1+growthMargin)*s.bytes
}

// movedOff returns the members of d with another node in place of one. ok is false if no node has room for the replica
// without a loss of spread.
func (t *topology) movedOff(d *Desc, from replication.NodeID, m margin) (members []replication.NodeID, ok bool) {
	r := request{Desc: d, replicas: len(d.Config.Members), keep: true, without: []replication.NodeID{from}, margin: m}
	members, shortage := t.place(r)
	return members, len(members) == r.replicas && !shortage.Exists() && t.keepsSpread(d, members)
}

// gainOf returns what it is worth to move a share of the load from one site to another. It adds more
// to a small disk than to a large one.
func (t *topology) gainOf(share load, from, to *site) float64 {
	disks := (t.capacity/from.capacity + t.capacity/to.capacity) / 2
	return gain(share, from.load, to.load, load{share.replicas, share.fill * disks})
}

// gain returns the benefit of moving a share of the load from one node to another. Each node's load changes by step,
// so their difference shrinks by twice that. The result is above 0 if the benefit exceeds the margins.
func gain(share, from, to, step load) float64 {
	return share.replicas*(from.replicas-to.replicas-step.replicas-replicasMargin) +
		share.fill*(from.fill-to.fill-step.fill-fillMargin)
}
