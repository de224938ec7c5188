package main

// scanMutants make the fast paths of queries change an answer.
func scanMutants() []mutant {
	const rests = "a query returns what a plain scan does"
	return []mutant{
		{name: "a part that has failed counts as read", dir: "pgfront/query/parallel", file: "part.go",
			rests: rests, test: test{"pgfront/query/parallel", "^TestScan$"}, old: "ok := false", new: "ok := true"},
		{name: "a hint passes DISTINCT ON another column", dir: "pgfront/query", file: "simplify_hint.go",
			rests: rests, test: test{"pgfront/query", "^TestDistinctOnStopsHints$"}, old: "n.on == nil || h.isAmong(n.on)", new: "true"},
		{name: "a trimmed history in a subquery is not refused", dir: "pgfront", file: "shared_trimmed.go",
			rests: rests, test: test{"pgfront", "^TestRewordedForms$"}, old: "|| first == 1 ||", new: "|| true ||"},
	}
}
