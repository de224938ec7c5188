package main

// processorMutants let statements take processor time away from the log, or from each other.
func processorMutants() []mutant {
	const first = "the log comes first"
	turns := test{"internal/turn", "^Test"}
	return []mutant{
		{name: "turns: no processor is left for the log", dir: "internal/turn", file: "scheduler.go",
			rests: first, test: turns, old: "max(1, s.processors/4)", new: "s.processors/4"},
		{name: "turns: a long turn counts like a short one", dir: "internal/turn", file: "scheduler.go",
			rests: "roles share time", test: turns, old: "min(took, now-s.waiting.since)", new: "length"},
		{name: "turns: a repeated scan has its grace each time", dir: "internal/turn", file: "taker.go",
			rests: first, test: turns, old: "t.afterLong || t.hadTurn", new: "t.hadTurn"},
	}
}

// loanMutants break the accounting of a node's memory.
func loanMutants() []mutant {
	const bounded, unseen = "no reader kills a node", "a client cannot tell that its plan was dropped"
	const harmless = "a protection acts on the cause"
	const dir = "query/memory"
	loans, plans := test{dir, "^Test"}, test{"pgfront", "^TestDroppedPlans$"}
	workspaces, idle := test{"pgfront", "^TestWorkspace"}, test{"pgfront", "^TestIdle.*Spill$"}
	return []mutant{
		{name: "loans: all readers find the same room", dir: dir, file: "lender.go",
			rests: bounded, test: loans, old: "return p[now] + ", new: "return "},
		{name: "loans: an idle cursor keeps the floor", dir: dir, file: "lender.go",
			rests: "a wait names what ends it", test: loans, old: "l.clearFloorLocked(Read)", new: ""},
		{name: "loans: a spill needs no workspace", dir: "query", file: "run.go",
			rests: bounded, test: workspaces, old: "r.Workspace.Take)", new: "func() error { return nil })"},
		{name: "loans: a cursor that spills waits for long queries", dir: dir, file: "workspace.go",
			rests: "a wait names what ends it", test: workspaces, old: "context.Background(), Spill)", new: "context.Background(), Work)"},
		{name: "loans: a long sort needs no workspace", dir: "query", file: "scan_parallel.go",
			rests: bounded, test: workspaces, old: "r.keepsRows && !r.follows", new: "false"},
		{name: "loans: one role's workspaces keep another waiting", dir: dir, file: "lender.go",
			rests: "a wait names what ends it", test: loans, old: "role.working < ownWorkspaces*WorkspaceBytes", new: "false"},
		{name: "loans: the holder of a large entry waits for a workspace", dir: dir, file: "loan.go",
			rests: "a wait names what ends it", test: loans, old: "a.Borrowed(Work)+a.Borrowed(Read)", new: "a.Borrowed(Work)"},
		{name: "loans: a queue fails behind queries that compute", dir: dir, file: "lender.go",
			rests: "slow is not dead", test: loans, old: "Purpose(i) != Work && ", new: ""},
		{name: "loans: an idle cursor keeps its workspace", dir: "pgfront/session", file: "steps.go",
			rests: "a wait names what ends it", test: workspaces, old: "s.account.LeaveWorkspaces()", new: ""},
		{name: "loans: idle cursors have no limit", dir: dir, file: "workspace.go",
			rests: bounded, test: loans, old: "return r.checkOverdraft()", new: "return nil"},
		{name: "loans: a slow export keeps its workspace", dir: "pgfront/session", file: "role_share.go",
			rests: "a wait names what ends it", test: workspaces, old: "s.account.LeaveWorkspaces()", new: ""},
		{name: "idle: a cursor never spills", dir: "pgfront/session", file: "steps.go",
			rests: harmless, test: idle, old: "s.account.Park()", new: ""},
		{name: "idle: a slow export never spills", dir: "pgfront/session", file: "output.go",
			rests: harmless, test: idle, old: "o.account.Park()", new: ""},
		{name: "idle: a refusal comes before a spill", dir: dir, file: "limit.go",
			rests: harmless, test: loans, old: "spilled := true", new: "spilled := false"},
		{name: "idle: a running statement is spilled", dir: dir, file: "idle.go",
			rests: harmless, test: loans, old: "l.Account.role.node.idle.remove(l)", new: ""},
		{name: "idle: a spill skips the rows that were read ahead", dir: "query/tempfile", file: "rows.go",
			rests: harmless, test: test{"query/tempfile", "^TestBacklog$"}, old: "r.at -= int64(len(r.unread))", new: ""},
		{name: "loans: sorts keep their memory while readers wait", dir: dir, file: "budget.go",
			rests: harmless, test: loans, old: "b.Node.half()", new: "b.Node.Bytes"},
		{name: "loans: garbage fails a statement", dir: dir, file: "role.go",
			rests: harmless, test: loans, old: "r.makeRoom(0)", new: ""},
		{name: "loans: garbage ends readers", dir: dir, file: "excess.go",
			rests: harmless, test: loans, old: "l.held()", new: "l.taken()"},
		{name: "loans: readers are ended for a queue that moves", dir: dir, file: "excess.go",
			rests: "slow is not dead", test: loans, old: "time.Since(q.moved)", new: "q.waited()"},
		{name: "loans: sockets are free", dir: dir, file: "reserve.go",
			rests: bounded, test: loans, old: " + l.sockets.Load()", new: ""},
		{name: "loans: a dropped plan reads its literals in another zone", dir: "pgfront", file: "kept_statement.go",
			rests: unseen, test: plans, old: "defer s.View().UseStyle(k.spare.style)()", new: ""},
	}
}
