package replication

import "slices"

// Nearness says how near the other nodes are to this one. A higher value is nearer, and a node that is not listed
// counts as farthest. Nearness only decides which node is asked first, so no invariant depends on it. Many machines
// share one Nearness, so none of them may change it.
//
// As an input, it makes a Replica fill its gaps from the nearest member. If a member fails to help, the replica turns
// to the next one. It returns to the nearest member when it is given a Nearness again.
type Nearness map[NodeID]int

func (Nearness) input() {}

// Sort puts the nearest nodes first. Nodes that are equally near keep their order.
func (near Nearness) Sort(nodes []NodeID) {
	slices.SortStableFunc(nodes, func(a, b NodeID) int { return near[b] - near[a] })
}

// setNearness makes back-fill start again with the nearest member. It does not do so while the replica is trying one
// node after another for a chunk, since that search might then never reach the last node.
func (r *Replica) setNearness(near Nearness) {
	b := &r.backfill
	b.near = near
	if b.failed == 0 && slices.ContainsFunc(r.config.Nodes(), func(n NodeID) bool { return near[n] > near[b.from] }) {
		b.next = 0
	}
}
