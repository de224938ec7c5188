package main

// nearnessMutants make a node fetch entries from far away, let a near node delay reads, or make the monitoring report
// that a dangerous loss of nodes would be harmless.
func nearnessMutants() []mutant {
	const near, majority = "nearness", "a healthy majority is enough"
	read, follow := test{"engine", "^TestReadFromNearest$"}, test{"engine", "^TestFollowBesideMemberThatIsBehind$"}
	return []mutant{
		{name: "a read chooses a member by lot", dir: "engine", file: "responders.go", rests: near, test: read,
			old: "return r.nearness()[n]", new: "return 0"},
		{name: "a near member is passed over for ever", dir: "engine", file: "responders.go", rests: near, test: read,
			old: "time.Now().Before(until)", new: "!until.IsZero()"},
		{name: "every scan waits for a near member that hangs", dir: "engine", file: "nearest.go", rests: majority, test: read,
			old: "s.engine.responders.passOver(s.members[0])", new: ""},
		{name: "a follower waits for a near member that is behind", dir: "engine", file: "nearest.go", rests: majority, test: follow,
			old: "far = ask(members[1])", new: ""},
		{name: "a follower keeps the pace of a slow near member", dir: "engine", file: "nearest.go", rests: majority,
			test: test{"engine", "^TestFollowBesideSlowMember$"}, old: "\tq.compare()", new: ""},
		{name: "each heartbeat restarts the wait for a silent member", dir: "engine", file: "nearest.go", rests: majority,
			test: test{"engine", "^TestFollowBesideSilentMember$"}, old: "s.waited += ", new: "s.waited = "},
		{name: "each heartbeat restarts the head start of the near member", dir: "engine", file: "nearest.go", rests: majority,
			test: test{"engine", "^TestFollowBesideSilentMember$"}, old: "q.noteInterruption()", new: ""},
		{name: "a follower stays with a far member", dir: "engine", file: "read.go", rests: near, test: follow,
			old: "s.returnToNearest()", new: ""},
		{name: "a gap is filled from a far member", file: "nearness.go", rests: near,
			test: test{"engine", "^TestRepairFromNearest$"}, old: "near[b] - near[a]", new: "near[a] - near[b]"},
		{name: "a node that is down counts towards survival", dir: "monitor/survival", file: "survival.go", rests: "true notes",
			test: test{"monitor/survival", "^TestStopped$"}, old: " && m.Works(n, id)", new: ""},
		{name: "a second disk without labels is another region", dir: "catalog/state", file: "located.go", rests: "spread",
			test: test{"catalog/state", "^TestLabelsOfHost$"}, old: "agreed[h] = own", new: ""},
		{name: "unknown room is enough for a repair", dir: "monitor/survival", file: "survival.go", rests: "true notes",
			test: test{"monitor/survival", "^TestRoomToRepair$"}, old: "l.Repair = Unknown", new: "l.Repair = Possible"},
	}
}
