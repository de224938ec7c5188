package main

// asideMutants break the rule S11 of package sequencer: a request that needs the archive is set aside, together with
// the later requests of its session and of its keys. The function sequencerMutants fills in their remaining fields.
func asideMutants() []mutant {
	order, settled := inSim("TestAsideKeepsOrder"), inSim("TestAsideIsSettled")
	return []mutant{
		{name: "a session overtakes its request that is aside", file: "aside.go", rests: "S11", test: order,
			old: "return a.sessions[j.sessionID()] || ", new: "return "},
		{name: "a key leaves the cache while its request is aside", file: "key.go", rests: "S11", test: order,
			old: "k.cache.keep(p.key, p.latest)", new: "_ = p"},
		{name: "requests that were aside are sent again last", file: "pipe.go", rests: "S4", test: order,
			old: "append(unanswered, d.sent.pop())", new: "slices.Insert(unanswered, 0, d.sent.pop())"},
		{name: "a request that was aside ignores its deadline", file: "sequencer.go", rests: "S8", test: settled,
			old: "case j.expired():", new: "case j.delay == nil && j.expired():"},
		{name: "a request that was aside ignores a fence", file: "sequencer.go", rests: "S9", test: settled,
			old: "if q.isFenced(j) {", new: "if j.delay == nil && q.isFenced(j) {"},
		{name: "a session goes on behind a request that was aside in vain", file: "aside.go", rests: "S7",
			test: inSim("TestAsideIsGivenUp"), old: "append(q.aside.failed, j.inlet)", new: "nil"},
	}
}
