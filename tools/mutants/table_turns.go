package main

// turnMutants break the order of waiting claims, and the hand-over between them.
func turnMutants() []mutant {
	return []mutant{
		{name: "a claim goes out of turn", file: "turn.go", rests: "fairness", hunter: scripts,
			old: "s.Line.Next.before(w.turn.ticket)", new: "false"},
		{name: "NOWAIT takes a node's own claim for a writer", file: "claim.go", rests: "progress", hunter: scripts,
			old: "!w.refusal.Holder.IsNode() ||", new: "true ||"},
		{name: "NOWAIT behind a node's own claim reports no majority", file: "claim.go", rests: "progress", hunter: scripts,
			old: "+w.round.behindNode {", new: " {"},
		{name: "a replica calls no claim for its turn", file: "line.go", rests: "progress", hunter: scripts,
			old: "if l.called != next.claim {", new: "if false {"},
		{name: "a dead claim keeps its turn", file: "line.go", rests: "progress", hunter: scripts,
			old: "absentAt: r.absentAt(now)", new: "absentAt: now.Add(time.Hour)"},
		{name: "a deaf claim keeps its turn", file: "turn.go", rests: "progress", hunter: scripts,
			old: " || now >= w.turn.showUntil {", new: " {"},
		{name: "a claim that ends in its turn holds others off", file: "line.go", rests: "progress", hunter: scripts,
			old: "if c == r.state.Claim {", new: "if false {"},
		{name: "an attempt that ends in its turn releases its predecessor's lease", file: "turn.go", rests: "I8",
			hunter: scripts, old: " && w.cfg.Holder.Attempt().IsZero() {", new: " {"},
		{name: "a claim that ends in its turn releases without a majority", file: "turn.go", rests: "I8",
			hunter: scripts, old: "if release && w.wonTerm > 0 &&", new: "if w.wonTerm = w.term; release &&"},
		{name: "a claim that ends in a later round releases a term that it has not won", file: "turn.go", rests: "I8",
			hunter: scripts, old: "w.releaseOf(w.wonTerm)", new: "w.releaseOf(w.term)"},
		{name: "a release leaves the lease that a later term has taken over", file: "promise.go", rests: "progress",
			hunter: scripts, old: "m.Term >= r.granted", new: "m.Term >= r.state.Promised"},
		{name: "a late release ends the lease of a later term", file: "promise.go", rests: "I8",
			hunter: scripts, old: "m.Term >= r.granted", new: "true"},
		{name: "after a restart, a late release ends the lease of a later term", file: "replica.go", rests: "I8",
			hunter: scripts, old: "1)-1, r.state.Promised", new: "1)-1, 0"},
		{name: "the next turn fences a release", file: "claim.go", rests: "I9", hunter: scripts,
			old: "if w.phase == Releasing && len(w.queue.waiting) == 0 {", new: "if false {"},
		{name: "a claim that waits for its turn outranks a majority", file: "claim.go", rests: "progress", hunter: scripts,
			old: "p.status != nil && p.status.Claim == s.Claim", new: "false"},
	}
}
