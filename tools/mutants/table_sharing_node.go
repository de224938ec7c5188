package main

// processorMutants let statements take the processors of the log, or of each other.
func processorMutants() []mutant {
	const first = "the log comes first"
	turns := test{"internal/turn", "^Test"}
	return []mutant{
		{name: "turns: no processor is left for the log", dir: "internal/turn", file: "scheduler.go",
			rests: first, test: turns, old: "max(1, s.processors/4)", new: "s.processors/4"},
		{name: "turns: a repeated scan has its grace each time", dir: "internal/turn", file: "taker.go",
			rests: first, test: turns, old: "t.afterLong || t.hadTurn", new: "t.hadTurn"},
	}
}

// loanMutants break the account of a node's memory.
func loanMutants() []mutant {
	const bounded, unseen = "no reader kills a node", "a client cannot tell that its plan was dropped"
	const dir = "pgfront/query/memory"
	loans, plans := test{dir, "^Test"}, test{"pgfront", "^TestDroppedPlans$"}
	return []mutant{
		{name: "loans: all readers find the same room", dir: dir, file: "lender.go",
			rests: bounded, test: loans, old: "+l.promised[now]+", new: "+"},
		{name: "loans: an idle cursor keeps the floor", dir: dir, file: "lender.go",
			rests: "a wait names what ends it", test: loans, old: "l.clearFloorLocked(Read)", new: ""},
		{name: "loans: any number of statements may spill", dir: "pgfront/query/tempfile", file: "file.go",
			rests: bounded, test: test{"pgfront/query/tempfile", "^TestCrowdOfFiles$"}, old: "cmp.Or(f.space.whole, f.space).spills.Load()", new: "0"},
		{name: "loans: sockets are free", dir: dir, file: "reserve.go",
			rests: bounded, test: loans, old: " + l.sockets.Load()", new: ""},
		{name: "loans: a dropped plan reads its literals in another zone", dir: "pgfront", file: "kept_statement.go",
			rests: unseen, test: plans, old: "s.view.style = k.spare.style", new: ""},
	}
}
