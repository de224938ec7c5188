package main

// machineMutants trust a bad clock, a full disk or a stale lock, or give majorities to a second region.
func machineMutants() []mutant {
	const clock, times, home = "engine/clock", "true times", "majorities stay"
	second := test{"catalog/state", "^TestSecondRegion$"}
	return []mutant{
		{name: "a jump of all clocks is taken at once", dir: clock, file: "jump.go", rests: times,
			test: test{clock, "^TestJumpOfAllClocks$"}, old: "c.isYoung() && steady == nil", new: "true"},
		{name: "data expire by a time that has just jumped", dir: clock, file: "jump.go", rests: times,
			test: test{clock, "^TestJumpAfterStart$"}, old: "return time.Time{}", new: "return time.UnixMicro(c.agreed.wall(c.Now()))"},
		{name: "one paused machine is late", dir: clock, file: "jump.go", rests: times,
			test: test{clock, "^TestPauseOfOneMachine$"}, old: "ContainsFunc(steady, ", new: "ContainsFunc(steady[:0], "},
		{name: "restarts end a jump of the clocks", dir: clock, file: "jump.go", rests: times,
			test: test{clock, "^TestRestartsDuringJump$"}, old: "r.agreed.best, r.jump", new: "r.agreed.best, nil"},
		{name: "entries that are dated back after a pause expire", dir: clock, file: "backdated.go", rests: times,
			test: test{clock, "^TestPauseOfAllMachines$"}, old: "return spared", new: "return max(spared, cutoff)"},
		{name: "a restart forgets a pause", dir: clock, file: "compare.go", rests: times,
			test: test{clock, "^TestPauseOfAllMachines$"}, old: "c.saveBackdated(saved)", new: "saved[:0]"},
		{name: "entries from before the first correction expire", dir: clock, file: "backdated.go", rests: times,
			test: test{clock, "^TestJumpAfterStartBackdates$"}, old: "j.taken || j.to", new: "!j.taken && j.to"},
		{name: "a start in the past forgets a pause", dir: clock, file: "backdated.go", rests: times,
			test: test{clock, "^TestStartInThePastKeepsPause$"}, old: "if p.From < now {", new: "if true {"},
		{name: "new nodes do not know of a pause", dir: clock, file: "compare.go", rests: times,
			test: test{clock, "^TestNewNodesLearnOfPause$"}, old: "c.learnBackdated(ctx, answered)", new: "clear(answered)"},
		{name: "a member that has missed a pause deletes entries", dir: "engine", file: "retain.go", rests: times,
			test: test{"server/sim", "^TestClocksAfterPause$"}, old: "l.spare(wall-age) + age", new: "wall - age + age"},
		{name: "nodes slew apart", dir: clock, file: "compare.go", rests: times,
			test: test{clock, "^TestSlewsTogether$"}, old: "c.slewTogetherLocked(readings, goal, now)", new: ""},
		{name: "errors of measurement draw a slew out", dir: clock, file: "slew.go", rests: "A4",
			test: test{clock, "^TestSlewEnds$"}, old: "r.agreed.low +", new: "r.agreed.best +"},
		{name: "all nodes follow a fast clock", dir: clock, file: "slew.go", rests: "A5",
			test: test{clock, "^TestFastMachineLeadsNobody$"}, old: "min(lead, c.slewLimit.left(now))", new: "lead"},
		{name: "a graceful stop leaves appends in doubt", dir: "pgfront", file: "session.go", rests: "true answers",
			test: test{"pgfront", "^TestShutdownAwaitsAppends$"}, old: "_ = s.claims.AwaitAppends(s.life.patience)", new: ""},
		{name: "a stop waits for append_timeout", dir: "pgfront", file: "server.go", rests: "true answers",
			test: test{"pgfront", "^TestShutdownGivesUpAppends$"}, old: "session.unlimited.end()", new: "_ = session"},
		{name: "four founders keep the catalog in both regions", dir: "catalog/state", file: "system.go", rests: home,
			test: test{"catalog/state", "^TestHomeOfFourFounders$"}, old: "widest == 0 && t.home != 0", new: "false"},
		{name: "the load chooses the region of a majority", dir: "catalog/state", file: "rank.go", rests: home, test: second,
			old: "case a.abroad != b.abroad:", new: "case false:"},
		{name: "a full disk counts towards survival", dir: "monitor/health", file: "members.go", rests: "true notes",
			test: test{"monitor/health", "^TestDiskFaults$"}, old: " && m.survey.accepts(id, stream)", new: ""},
		{name: "an interrupted walle recover gives up a running node", dir: "cmd/walle/recovery", file: "checks.go", rests: "R7",
			test: test{"cmd/walle", "^TestRecover_Slow$"}, old: "if ctx.Err() != nil {", new: "if false {"},
		{name: "the lock of a running PostgreSQL is released", dir: "cmd/walle/postgres/instance", file: "locks.go", rests: "one server",
			test: test{"cmd/walle/postgres/instance", "^TestStaleLocks$"}, old: "serves || !known", new: "serves && !known"},
	}
}
