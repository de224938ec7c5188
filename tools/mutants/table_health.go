package main

// healthMutants allow a stale read, or a wrong verdict on the cluster's health.
func healthMutants() []mutant {
	const well = "well means progress"
	return []mutant{
		{name: "the answer of a majority stays fresh for long", dir: "engine", file: "bounds_cache.go", rests: "fresh reads",
			test: test{"engine", "^TestReadOnReplicaThatFallsBehind$"}, old: "asked.Add(freshFor), true", new: "asked.Add(retryAfter), true"},
		{name: "retries hide a stalled claim", dir: "replication/node", file: "work.go", rests: well,
			test: test{"monitor/health", "^TestStalledClaim$"}, old: "now.Add(-last.(givenUp).idle)", new: "now"},
		{name: "the wait for a lease is a stall", dir: "replication/node", file: "work.go", rests: well,
			test: test{"monitor/health", "^TestWaitingClaimsAreWell$"}, old: "other, s.Remaining > longestHoldOff:", new: "other:"},
		{name: "an idle member makes a move stalled", dir: "monitor/health", file: "progress.go", rests: well,
			test: test{"monitor/health", "^TestStalledMove$"}, old: "idle = min(idle, s.leastIdle(kind.problem, &d))", new: ""},
		{name: "a node that has its turn counts as staying", dir: "server", file: "prestop.go", rests: "nodes stop one at a time",
			test: test{"server", "^TestDependsOn$"}, old: " && !goes(n)", new: ""},
	}
}
