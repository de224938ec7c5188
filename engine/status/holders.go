package status

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// ElectionTime is for how long a caller of Holders must repeat the question with elected before it may leave that out. See
// engine.Claim.Known.
const ElectionTime = node.ElectionTime

// Holders asks the members which nodes may have a session that appends to a stream now, those of newer claims first. With
// elected, these include nodes whose claims have promises, and may be about to serve, or given up. known is
// false if too few members answer: the writer's node may be missing.
func (in *Inspector) Holders(ctx context.Context, id replication.StreamID, config replication.Configuration, elected bool) (holders []replication.NodeID, known bool) {
	config = in.cfg.Newest(id, config)
	for _, all := range []bool{false, true} {
		answers := in.cfg.Ask(ctx, id, config, replication.Probe{}, all)
		if holders, known = holdersIn(config, answers, elected); known {
			return holders, true
		}
	}
	return holders, false
}

func holdersIn(config replication.Configuration, answers node.Answers, elected bool) (holders []replication.NodeID, known bool) {
	free, held := make(map[replication.NodeID]bool), make(map[replication.NodeID]replication.Status)
	for m, a := range answers {
		switch a := a.Msg.(type) {
		case replication.Refused:
			free[m] = a.Reason == replication.RefusedUnknown
		case replication.Status:
			begins := elected && a.Lease > 0 && a.Last < a.Promised // it has promised, and no writer of that term has begun
			if free[m] = a.Remaining == 0 && !begins; !free[m] {
				held[m] = a
			}
		}
	}
	if config.Majority(func(n replication.NodeID) bool { return free[n] }) {
		return nil, true
	}
	claims := slices.SortedFunc(maps.Values(held), func(a, b replication.Status) int { return cmp.Compare(b.Promised, a.Promised) })
	for _, c := range claims {
		if !slices.Contains(holders, c.Claim.Node) {
			holders = append(holders, c.Claim.Node)
		}
	}
	// A replica that has promised to a newer claim does not name the writer, which may go on with the others. Only a claim that a
	// majority follows excludes that.
	follows := func(n replication.NodeID) bool {
		s, ok := held[n]
		return ok && s.Claim == claims[0].Claim && s.Last == s.Promised
	}
	return holders, config.Majority(follows) || !slices.ContainsFunc(config.Nodes(), func(n replication.NodeID) bool { return !free[n] && held[n].Claim.IsZero() })
}
