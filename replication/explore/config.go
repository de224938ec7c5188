package explore

import (
	"slices"

	"github.com/walle-log/walle/replication"
)

// The method moves lists what can happen while the members change: the next configuration is decided, or a node or a
// claim hears of the newest one.
func (x *explorer) moves(w world, into []action) []action {
	r := x.records.get(w[x.recordAt])
	if r.moves+1 < len(x.configs) && x.mayDecide(w, r) {
		into = append(into, action{kind: actDecide})
	}
	for i := range x.members {
		if x.nodes.get(w[i]).config < r.moves {
			into = append(into, action{kind: actTellNode, target: i, arg: uint32(r.moves)})
		}
	}
	for i := range x.scope.Claims {
		if c := x.claimOf(w, i); c != nil && !c.over && c.config < r.moves && !x.paused(w, i) {
			into = append(into, action{kind: actTellClaim, target: i, arg: uint32(r.moves)})
		}
	}
	return into
}

// mayDecide reports whether the next configuration may follow now. The old members may leave only once the nodes'
// reports show that a term has served in the joint configuration, and that the new members have copied the committed
// entries.
func (x *explorer) mayDecide(w world, r *record) bool {
	now, next := x.configs[r.moves], x.configs[r.moves+1]
	if now.Old == nil || next.Old != nil || slices.Equal(next.Members, now.Old) {
		return true
	}
	reports := make(map[replication.NodeID]replication.Report)
	for i, n := range x.members {
		reports[n] = x.nodes.get(w[i]).report
	}
	return now.Served(reports) && now.Copied(reports, r.frontier())
}

// report is the node's answer to a question about itself. It changes n.
func (n *node) report() (r replication.Report) {
	asks := replication.Envelope{Stream: stream, Config: 1 << 32, Claim: replication.ClaimID{Node: 1 << 32, Nonce: 1}, Msg: replication.Probe{}}
	for _, e := range n.step(replication.Received{Envelope: asks}) {
		if s, ok := e.Msg.(replication.Status); ok {
			r = replication.Report{Config: e.Config, Status: s}
		}
	}
	return r
}

// firstConfig is the index of the first configuration that has node i.
func (x *explorer) firstConfig(i int) int {
	return slices.IndexFunc(x.configs, func(c replication.Configuration) bool { return c.Has(x.members[i]) })
}

// deciders returns the members whose majority is needed to commit anything. While the members change, these are the old
// members. A writer may still be in the previous configuration, where it needs no majority of the new members.
func (x *explorer) deciders(r *record) replication.Configuration {
	c := x.configs[r.moves]
	if c.Old != nil {
		return replication.Configuration{Members: c.Old}
	}
	return c
}
