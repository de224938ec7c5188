package main

// scanMutants make the fast paths of queries change an answer.
func scanMutants() []mutant {
	const rests, existed = "a query returns what a plain scan does", "a read shows a state that has existed"
	return []mutant{
		{name: "a part that has failed counts as read", dir: "query/parallel", file: "part.go",
			rests: rests, test: test{"query/parallel", "^TestScan$"}, old: "ok := false", new: "ok := true"},
		{name: "a hint passes DISTINCT ON another column", dir: "query", file: "plan_distinct.go",
			rests: rests, test: test{"query", "^TestDistinctOnStopsHints$"}, old: "n.on == nil || h.isAmong(n.on)", new: "true"},
		{name: "a read shows a trim that has overtaken earlier appends", dir: "engine", file: "bounds_cache.go",
			rests: existed, test: test{"engine", "^TestTrimBeforeNews$"}, old: "known.First > max(c.first, 1)", new: "known.First == 0 && hosted"},
		{name: "a trim that no majority has confirmed is shown in silence", dir: "engine", file: "bounds_cache.go",
			rests: existed, test: test{"pgfront", "^TestUnconfirmedTrim$"}, old: "e.markFresh(id, 0, links", new: "e.markFresh(id, known.First, links"},
	}
}
