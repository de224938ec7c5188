package main

// attemptMutants break the rules by which a program's new attempt to claim replaces its previous one.
func attemptMutants() []mutant {
	return []mutant{
		{name: "a replica that returns forgets the token of its lease", file: "catchup.go", rests: "progress",
			test: test{"replication", "TestConversations/attempt/summary"}, old: "if awaitsOthers ||", new: "if true || awaitsOthers ||"},
		{name: "a replica promises to a stale attempt", file: "promise.go", rests: "progress", hunter: scripts,
			old: "case r.state.Holder.Succeeds(m.Holder):", new: "case false:"},
		{name: "an attempt succeeds other programs", file: "promise.go", rests: "I8", quick: true,
			old: "succeeds := holder.Succeeds(r.state.Holder)", new: "succeeds := !holder.Attempt().IsZero()"},
		{name: "an attempt with a shorter lease cuts that of its predecessor short", file: "promise.go", rests: "I8",
			hunter: scripts, old: " && lease >= r.holderLease()", new: ""},
		{name: "an attempt succeeds itself", file: "holder.go", rests: "I8", hunter: scripts,
			old: "a.Number > b.Number", new: "a.Number >= b.Number"},
		{name: "an attempt succeeds another role", file: "holder.go", rests: "I8", hunter: scripts,
			old: " && a.Role == b.Role", new: ""},
		{name: "a successor ignores the leases that its predecessor waits for", file: "promise.go", rests: "I8",
			old: "var wait time.Duration", new: "if succeeds {\nr.answerAt = 0\n}\nvar wait time.Duration"},
		{name: "a successor ends the lease that keeps rivals away", file: "promise.go", rests: "I8", hunter: scripts,
			old: "\tvar wait time.Duration", new: "\tif succeeds {\n\t\tr.leaseEnd = 0\n\t}\n\tvar wait time.Duration"},
		{name: "a successor waits for its predecessor's lease", file: "promise.go", rests: "progress", hunter: scripts,
			old: "c != r.state.Claim && !succeeds {", new: "c != r.state.Claim {"},
		{name: "an earlier attempt does not give way", file: "claim.go", rests: "progress", hunter: scripts,
			old: "if m.Holder.Succeeds(w.cfg.Holder) {", new: "if false {"},
	}
}
