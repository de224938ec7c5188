package main

// sessionMutants break the code that keeps sessions working, and their answers correct, while a link or a client has
// failed.
func sessionMutants() []mutant {
	const majority = "a healthy majority is enough"
	alike, standby := test{"pgfront", "TestOverlappedInsertsAnswerAlike"}, test{"pgfront", "TestDeadStandby_Slow"}
	cutOff := test{"pgfront", "TestFollowerIsCutOff"}
	const ownAnswer, notIdle = "each statement gets its own answer", "a follower knows an idle stream from a lost one"
	return []mutant{
		{name: "sessions: only one way to the sequencer is tried", dir: "sequencer", file: "detour.go", rests: majority,
			test: inSim("TestDetourAroundBrokenLink"), old: "hops[r.misses[holder]%len(hops)]", new: "hops[0]"},
		{name: "sessions: a detour counts as a pipe of the node in between", dir: "sequencer", file: "remote.go", rests: "S2",
			test: inSim("TestDetourBelongsToItsSender"), old: "from = open.detour.from", new: ""},
		{name: "sessions: a detour ends with requests in it", dir: "sequencer", file: "detour.go", rests: "S3",
			test: inSim("TestDetourEndsWhenLinkIsBack"), old: "if d.sent.len() == 0 {", new: "if true {"},
		{name: "sessions: a detour is kept for good", dir: "sequencer", file: "route.go", rests: "round trips",
			test: inSim("TestDetourEndsWhenLinkIsBack"), old: "delete(r.misses, p.node)", new: ""},
		{name: "sessions: the sequencer is chosen by lot", dir: "sequencer", file: "route.go", rests: "round trips",
			test: inSim("TestSequencerIsNear"), old: "cfg.Catalog.Snapshot().NearestFirst(cfg.Self, members)", new: ""},
		{name: "sessions: near members that fail are asked for ever", dir: "sequencer", file: "route.go", rests: majority,
			test: inSim("TestSequencerIsNear"), old: "r.failures[p.node]++", new: ""},

		{name: "sessions: a Bind after a failed Parse repeats the previous statement", dir: "pgfront", file: "extended.go",
			rests: ownAnswer, test: test{"pgfront", "TestWire"}, old: `s.statements.remove("")`, new: ""},
		{name: "sessions: a prepared EXECUTE repeats a deallocated statement", dir: "pgfront", file: "kept_statement.go",
			rests: ownAnswer, test: test{"pgfront", "TestWire"}, old: "_, is := stmt.(*sql.Execute)", new: "is := false"},

		{name: "sessions: a dead standby keeps its claim", dir: "pgfront/statement/claim", file: "claim.go", rests: majority,
			test: standby, old: "s.ExpectClaimReceipt(o.Lease)", new: ""},
		{name: "sessions: the answer to a claim waits for later statements", dir: "pgfront/statement/claim", file: "claim.go", rests: majority,
			test: standby, old: "answer.Urgent = true", new: ""},
		{name: "sessions: a relay keeps a dead standby", dir: "pgfront/relay", file: "claims.go", rests: majority,
			test: test{"pgfront/relay", "TestDeadStandby_Slow"}, old: "s.spotted()", new: ""},

		{name: "sessions: a node that is cut off sends heartbeats", dir: "pgfront/session", file: "follow.go", rests: notIdle,
			test: cutOff, old: "case !s.tailed.checkReach():", new: "case false:"},
		{name: "sessions: a follower is warned again and again", dir: "pgfront/session", file: "follow_reach.go", rests: notIdle,
			test: cutOff, old: " && !stream.cutOff", new: ""},
		{name: "sessions: a follower with heartbeats never asks the members", dir: "engine", file: "read.go", rests: majority,
			test: test{"pgfront", "TestFollowerOutOfWritersReach"}, old: "s.askInBackground()", new: ""},

		{name: "sessions: each INSERT of a batch waits for its trial", dir: "pgfront", file: "extended.go", rests: "round trips",
			test: test{"pgfront", "TestRoundTripsOfSharedStream"}, old: "s.overlapped.offer(p, most)", new: ""},
		{name: "sessions: a batch ends with its TLS record", dir: "pgfront", file: "shared_overlap.go", rests: "round trips",
			test: test{"pgfront", "TestRoundTripsWithTLS"}, old: " || s.Conn().HasInput()", new: ""},
		{name: "sessions: any statement runs ahead of a trial", dir: "pgfront", file: "shared_overlap.go", rests: ownAnswer,
			test: alike, old: " && o.joinable(p.prepared.plan) != nil", new: ""},
		{name: "sessions: a statement is prepared behind a failed trial", dir: "pgfront", file: "shared_overlap.go",
			rests: ownAnswer, test: alike, old: "return isUnnamed\n", new: "return true\n"},
		{name: "sessions: a failed trial leaves a later unnamed statement", dir: "pgfront", file: "shared_overlap.go",
			rests: ownAnswer, test: alike, old: "insert.rewind(s)", new: ""},
		{name: "sessions: a trial ignores the undecided rows", dir: "pgfront/session", file: "shared_insert.go", rests: ownAnswer,
			test: alike, old: "undecided.addWithRules(p, rows)", new: ""},
	}
}
