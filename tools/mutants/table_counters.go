package main

// counterMutants break the counters (serial columns) and CHECK constraints of tables. They also break witnesses. A
// witness is a row with a generated value, whose presence in the log proves that its request was appended.
func counterMutants() []mutant {
	failover, set, recovered := inSim("TestCounterFailsOver"), inSim("TestCounterIsSet"), inSim("TestCounterIsRecovered")
	quiet, archived, another := inSim("TestCounterOutlastsClaim"), inSim("TestCounterIsArchived"), inSim("TestWitnessOfAnother")
	answer, later, idle := inSim("TestWitnessGetsAnswer"), inSim("TestWitnessInLaterTerm"), inSim("TestCounterIsReadWithoutClaim")
	return []mutant{
		{name: "a counter continues the block of another claim", dir: "sequencer", file: "counter.go", rests: "S14", test: failover,
			old: "max(s.cfg.Random(), 1)", new: "1"},
		{name: "a counter hands out numbers that are not reserved", dir: "sequencer", file: "counter.go", rests: "S14", test: failover,
			old: " && count <= left {", new: " {"},
		{name: "a counter keeps its block after setval", dir: "catalog/state", file: "counter.go", rests: "S14", test: set,
			old: "c.Applied(f.now.interrupted(*n))", new: "c.Applied(*n)"},
		{name: "a counter is trusted after a recovery", dir: "catalog/state", file: "recovering.go", rests: "S14", test: recovered,
			old: "f.recoverCounter(old, &d, c)", new: "_ = d"},
		{name: "a counter is recovered from the last row", dir: "sequencer", file: "counter.go", rests: "S14", test: recovered,
			old: "max(greatest, numberOf(", new: "max(0, numberOf("},
		{name: "a counter keeps its owner without its position", dir: "sequencer", file: "counter_kept.go", rests: "S14", test: quiet,
			old: "return p\n", new: "return &position{owner: p.owner}\n"},
		{name: "an idle counter is read from another node's block", dir: "sequencer", file: "counter_idle.go", rests: "S14", test: idle,
			old: " && p.owner == d.Counted.Owner && p.block == d.Counted.Block", new: ""},
		{name: "an idle counter is trusted after a recovery", dir: "sequencer", file: "counter_idle.go", rests: "S14", test: recovered,
			old: " && d.Counted.Doubted == 0", new: ""},
		{name: "a counter reads the archive", dir: "sequencer", file: "counter.go", rests: "S14", test: archived,
			old: "d, d.Counted.Sure,", new: "d, 0,"},
		{name: "a counter ignores its record", dir: "catalog/state", file: "counter_saved.go", rests: "S14", test: archived,
			old: "max(n.Last, recorded.Counted)", new: "n.Last"},
		{name: "a counter is sure of all entries", dir: "catalog/state", file: "counter_saved.go", rests: "S14", test: archived,
			old: "max(known.CounterSure,", new: "max(c.Kept, known.CounterSure,"},
		{name: "a counter's record misses setval", dir: "catalog/state", file: "counter.go", rests: "S14", test: archived,
			old: "f.revise(&d)", new: "_ = d"},
		{name: "a witness proves nothing", dir: "sequencer", file: "doubt.go", rests: "S15", test: answer,
			old: "case isOwn:", new: "case isOwn && false:"},
		{name: "a witness outlasts setval", dir: "catalog/state", file: "counter.go", rests: "S15", test: another,
			old: "max(n.Spent, n.Last)", new: "0"},
		{name: "a witness matches half a group", dir: "sequencer", file: "witness.go", rests: "S15", test: another,
			old: "isLast != e.GroupEnd", new: "(isLast && !e.GroupEnd)"},
		{name: "a witness matches other rows", dir: "sequencer", file: "witness.go", rests: "S15", test: another,
			old: " || !bytes.Equal(sent.before, entry.before)", new: ""},
		{name: "a witness matches twice", dir: "sequencer", file: "witness.go", rests: "S15", test: another,
			old: "len(groups) != 1", new: "len(groups) == 0"},
		{name: "a witness matches in any term", dir: "sequencer", file: "witness.go", rests: "S15", test: later,
			old: " || !s.isBrokenTerm(g.Term)", new: ""},
		{name: "a row misses a new check", dir: "sequencer", file: "columns.go", rests: "S10", test: inSim("TestCheckFencesRows"),
			old: "c.Fenced || ", new: ""},
		{name: "a later statement hides that a row lacks a check", dir: "sequencer", file: "columns.go", rests: "S10",
			test: inSim("TestCheckFencesRows"), old: "next.after = p.after", new: "_ = p"},
	}
}
