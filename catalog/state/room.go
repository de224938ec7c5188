package state

import (
	"math"
	"slices"

	"github.com/walle-log/walle/replication"
)

// Appends have priority over moves when disk space is short. The table shows what happens as the free space of a node
// shrinks, in multiples of the node's reserve (--min-free):
//
//	2 + balanceMargin   it gets no replicas for balance
//	2 + growthMargin    it gets only small replicas, and those that a statement sends; it hands large ones to others
//	2                   no copy begins that would end below this line
//	1.75                a move that would end below this line is reverted
//	1.5                 the node itself pauses its copies, whatever the planner knows (replication/node/space.go)
//	1.25                it hands its small replicas to others too
//	1                   it refuses appends
//
// The gaps between these thresholds keep a replica from moving back and forth.
const (
	beginReserves    = 2
	continueReserves = 1.75
	leaveReserves    = 1.25
)

// margin is the free space that a copy must leave for growth, as a fraction of the size of all replicas on the node.
// A fraction of the disk would be wrong for a node that shares a large disk with other programs.
type margin float64

const (
	noMargin      margin = 0
	growthMargin  margin = 0.1
	balanceMargin margin = 0.15
)

// fit says how well a replica fits on a node. A lower value is better.
type fit uint8

const (
	fitsAlready fit = iota // the node already has the replica
	fitsWell
	fitsBarely  // the replica is so small that it may use the margin
	fitsPerhaps // the node has not reported its free space
	fitsNot
)

// Shortage is the free space that a node lacks for a copy. The zero value means that there is enough room.
type Shortage struct {
	Node  replication.NodeID
	Bytes uint64
}

// Exists reports whether any space is lacking.
func (s Shortage) Exists() bool { return s.Bytes > 0 }

// need is the space that a new replica of a stream requires on a node.
type need struct {
	stream *Desc
	sizes  *Sizes
	bytes  float64
	margin margin
}

func (t *topology) needOf(d *Desc, m margin) need { return need{d, t.sizes, t.sizes.Of[d.ID], m} }

// fitOn returns how the replica fits on a node, and how many bytes are missing if it does not.
func (n *need) fitOn(s *site) (_ fit, missing float64) {
	bytes := n.bytes
	if slices.Contains(n.stream.Backfill.Former, s.id) { // the node would reuse its copy
		bytes = max(bytes-n.sizes.Arrived[Replica{n.stream.ID, s.id}], 0)
	}
	switch {
	case n.stream.Config.Has(s.id) && !s.gone:
		return fitsAlready, 0
	case !s.measured || s.gone:
		return fitsPerhaps, 0
	case s.lacks(bytes, n.margin) <= 0:
		return fitsWell, 0
	case n.margin == balanceMargin:
		return fitsNot, s.lacks(bytes, n.margin)
	case n.stream.usesReserve():
		return fitsBarely, 0
	case bytes > smallBytes:
		return fitsNot, s.lacks(bytes, n.margin)
	case s.lacks(bytes, noMargin) > 0:
		return fitsNot, s.lacks(bytes, noMargin)
	}
	return fitsBarely, 0
}

// usesReserve reports whether a log is needed in order to free space. Even a full node accepts such a log.
func (d *Desc) usesReserve() bool { return d.Consumer != nil || d.ID == replication.SystemStream }

// lacks returns how much more free space the node needs to take the given bytes. The result is 0 or less if the node
// has room.
func (s *site) lacks(bytes float64, m margin) float64 {
	return bytes + beginReserves*s.reserve + float64(m)*(s.bytes+bytes) - s.free
}

// shortage returns the greatest shortage among the nodes that would get a replica if d had these members.
func (t *topology) shortage(d *Desc, members []replication.NodeID, m margin) (greatest Shortage) {
	need := t.needOf(d, m)
	for _, n := range members {
		if _, missing := need.fitOn(t.site(n)); missing > float64(greatest.Bytes) {
			greatest = Shortage{n, uint64(math.Ceil(missing))}
		}
	}
	return greatest
}

// RunsShort returns the shortage of a member that is copying d, and has no room to finish the copies that it has
// begun.
func (v *View) RunsShort(d *Desc) Shortage {
	if v.Sizes == nil || d.usesReserve() || !d.isCopied() {
		return Shortage{}
	}
	for _, m := range d.Config.Members {
		disk, measured := v.Sizes.Disks[m]
		free := disk.Free - v.Sizes.usage[m].incoming
		if measured && v.Sizes.toCopy(d, m) > 0 && free < continueReserves*disk.Reserve {
			return Shortage{m, uint64(math.Ceil(beginReserves*disk.Reserve - free))}
		}
	}
	return Shortage{}
}

// Shortage returns the space that a node lacks for the move that d describes, which has not begun. If d describes no
// move, all its members count as new.
func (s *Snapshot) Shortage(d Desc, v View) Shortage {
	members := d.Config.Members
	d.Config = replication.Configuration{Members: d.Config.Old}
	return s.topology(v).shortage(&d, members, noMargin)
}

// takenBack returns d with its move reverted, if a new member has run short of room. The bytes that will no longer be
// copied are added to that node's free space, so that as many of the node's other moves as possible can continue.
func (t *topology) takenBack(d Desc) (next Desc, ok bool) {
	short := t.view.RunsShort(&d)
	if !short.Exists() {
		return d, false
	}
	s := t.site(short.Node)
	if s.free >= continueReserves*s.reserve {
		return d, false
	}
	s.free += t.sizes.toCopy(&d, s.id)
	return d.with(d.Config.Old, nil), true
}
