package main

// counterMutants break the counters and the checks of tables.
func counterMutants() []mutant {
	failover, set, recovered := inSim("TestCounterFailsOver"), inSim("TestCounterIsSet"), inSim("TestCounterIsRecovered")
	return []mutant{
		{name: "a counter continues the block of another claim", dir: "sequencer", file: "counter.go", rests: "S14", test: failover,
			old: "max(q.service.cfg.Random(), 1)", new: "1"},
		{name: "a counter hands out numbers that are not reserved", dir: "sequencer", file: "counter.go", rests: "S14", test: failover,
			old: " && count <= left {", new: " {"},
		{name: "a counter keeps its block after setval", dir: "catalog/state", file: "counter.go", rests: "S14", test: set,
			old: "*n = Counted{Last: c.Value}", new: "n.Last = c.Value"},
		{name: "a counter is trusted after a recovery", dir: "catalog/state", file: "recovering.go", rests: "S14", test: recovered,
			old: "f.doubtCounter(&d, 0)", new: "_ = d"},
		{name: "a counter is recovered from the last row", dir: "sequencer", file: "counter.go", rests: "S14", test: recovered,
			old: "max(greatest, number)", new: "number"},
		{name: "a row misses a new check", dir: "sequencer", file: "columns.go", rests: "S10", test: inSim("TestCheckFencesRows"),
			old: "c.Fenced || ", new: ""},
		{name: "a later statement hides that a row lacks a check", dir: "sequencer", file: "columns.go", rests: "S10",
			test: inSim("TestCheckFencesRows"), old: "next.after = p.after", new: "_ = p"},
	}
}
