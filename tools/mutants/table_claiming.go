package main

// claimingMutants break how a session manages its claims. The simulator of whole nodes uses the same code for that as
// pgfront.
func claimingMutants() []mutant {
	const dir = "pgfront/claiming"
	return []mutant{
		{name: "claiming: a closed session releases a lease that its program counts", dir: dir, file: "end.go", rests: "I8",
			hunter: nodes, old: "case c.IsCounted() && !c.closesToRelease:", new: "case false:"},
		{name: "claiming: a reset releases a lease that its program counts", dir: dir, file: "end.go", rests: "I8",
			hunter: nodes, old: "case !c.IsCounted():", new: "case !c.IsCounted(), how == Removed:"},
		{name: "claiming: a writer without a lease trusts its stream's name", dir: dir, file: "set.go",
			rests: "a name means one stream", test: inSim("TestExpiredWriterChecksName"),
			old: "return held, s.stillNamed(ctx, c)", new: "return held, nil"},
		{name: "claiming: the claims of dropped streams stay", dir: "pgfront/session", file: "steps.go", rests: "bounded memory",
			test: test{"pgfront", "^TestDroppedClaimsAreForgotten$"}, old: "s.claims.Prune()", new: ""},
	}
}
