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
	workspaces := test{"pgfront", "^TestWorkspace"}
	return []mutant{
		{name: "loans: all readers find the same room", dir: dir, file: "lender.go",
			rests: bounded, test: loans, old: "+l.promised[now]+", new: "+"},
		{name: "loans: an idle cursor keeps the floor", dir: dir, file: "lender.go",
			rests: "a wait names what ends it", test: loans, old: "l.clearFloorLocked(Read)", new: ""},
		{name: "loans: a spill needs no workspace", dir: "pgfront/query", file: "run.go",
			rests: bounded, test: workspaces, old: "limit, r.Workspace.Take)", new: "limit, func() error { return nil })"},
		{name: "loans: a cursor that spills waits for long queries", dir: dir, file: "workspace.go",
			rests: "a wait names what ends it", test: workspaces, old: "context.Background(), Spill)", new: "context.Background(), Work)"},
		{name: "loans: a long sort needs no workspace", dir: "pgfront/query", file: "scan_parallel.go",
			rests: bounded, test: workspaces, old: "r.keepsRows && !r.follows", new: "false"},
		{name: "loans: one role's workspaces keep another waiting", dir: dir, file: "lender.go",
			rests: "a wait names what ends it", test: loans, old: "role.working < ownWorkspaces*WorkspaceBytes", new: "false"},
		{name: "loans: the holder of a large entry waits for a workspace", dir: dir, file: "loan.go",
			rests: "a wait names what ends it", test: loans, old: "a.Borrowed(Work)+a.Borrowed(Read)", new: "a.Borrowed(Work)"},
		{name: "loans: a queue fails behind queries that compute", dir: dir, file: "lender.go",
			rests: "slow is not dead", test: loans, old: "l.worked.Swap(false)", new: "false"},
		{name: "loans: a finished cursor keeps its workspace", dir: "pgfront/query", file: "run.go",
			rests: "a wait names what ends it", test: workspaces, old: "r.run.Workspace.Repay()", new: ""},
		{name: "loans: a failed cursor keeps its workspace", dir: "pgfront/query", file: "run.go",
			rests: "a wait names what ends it", test: workspaces, old: " || !r.run.follows {", new: " {"},
		{name: "loans: another role's overdraft keeps a queue waiting", dir: dir, file: "workspace.go",
			rests: "a wait names what ends it", test: loans, old: "&w.Account.role.worked", new: "&w.loan.lender().worked"},
		{name: "loans: sockets are free", dir: dir, file: "reserve.go",
			rests: bounded, test: loans, old: " + l.sockets.Load()", new: ""},
		{name: "loans: a dropped plan reads its literals in another zone", dir: "pgfront", file: "kept_statement.go",
			rests: unseen, test: plans, old: "s.view.style = k.spare.style", new: ""},
	}
}
