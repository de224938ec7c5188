package main

// sessionMutants break what keeps sessions going, or tells them the truth, while a link or a client has failed.
func sessionMutants() []mutant {
	const majority = "a healthy majority is enough"
	return []mutant{
		{name: "sessions: only one way to the sequencer is tried", dir: "sequencer", file: "detour.go", rests: majority,
			test: inSim("TestDetourAroundBrokenLink"), old: "hops[r.misses[holder]%len(hops)]", new: "hops[0]"},
		{name: "sessions: a detour counts as a pipe of the node in between", dir: "sequencer", file: "remote.go", rests: "S2",
			test: inSim("TestDetourBelongsToItsSender"), old: "from = open.detour.from", new: ""},
		{name: "sessions: a detour ends with requests in it", dir: "sequencer", file: "detour.go", rests: "S3",
			test: inSim("TestDetourEndsWhenLinkIsBack"), old: "if d.sent.len() == 0 {", new: "if true {"},
		{name: "sessions: a detour is kept for good", dir: "sequencer", file: "route.go", rests: "round trips",
			test: inSim("TestDetourEndsWhenLinkIsBack"), old: "delete(r.misses, p.node)", new: ""},
	}
}
