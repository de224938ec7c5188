package catalog

import (
	"cmp"
	"iter"

	"github.com/walle-log/walle/replication"
)

// Factor returns how many replicas a stream should have. That is more than it has after a recovery. A stream that was
// made while there were too few nodes lacks a replica only once there is a node for it.
func (s *Snapshot) Factor(d Desc) int {
	wanted := d.Recovery.Replicas
	switch {
	case wanted == 0:
	case d.ID == replication.SystemStream: // it does with three if the cluster stays smaller than it was
		wanted = min(wanted, cmp.Or(s.widest, replicasDefault))
	case d.Recovery.Survivors == nil:
		wanted = min(wanted, s.nodesFor(&d))
	}
	return max(wanted, len(d.Config.Members))
}

// nodesFor returns how many nodes may have a replica of d.
func (s *Snapshot) nodesFor(d *Desc) (nodes int) {
	for i := range s.nodes {
		if n := &s.nodes[i]; n.state == NodeActive && d.within(n.Region) {
			nodes++
		}
	}
	return nodes
}

// lacking yields the streams that have fewer replicas than their Factor, and that do not move yet, like waiting. It leaves
// out those that waiting yields.
func (s *Snapshot) lacking(v view) iter.Seq[Desc] {
	return func(yield func(Desc) bool) {
		t := s.topology(v)
		lacks := func(d *Desc) bool { return d.Config.Old == nil && s.Factor(*d) > len(d.Config.Members) && !t.leaves(d) }
		if d := s.systemDesc(); lacks(&d) {
			if d, _ = s.placeSystem(t); !yield(d) {
				return
			}
		}
		s.fewer.Scan(func(_ replication.StreamID, d *Desc) bool {
			if !lacks(d) {
				return true
			}
			if replicas := min(d.Recovery.Replicas, t.usable(d)); replicas > len(d.Config.Members) {
				return yield(d.with(t.choose(d, replicas, true), d.Config.Members))
			}
			return yield(*d)
		})
	}
}
