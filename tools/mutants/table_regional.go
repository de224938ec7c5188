package main

// regionalMutants make a node in a cut-off region report that it can serve when it cannot.
func regionalMutants() []mutant {
	const dir, file, rests = "monitor/health", "independent.go", "ready is a promise"
	return []mutant{
		{name: "one independent stream keeps an isolated node ready", dir: dir, file: file, rests: rests,
			test: test{dir, "^TestRegionServes$"}, old: "2*served < regional", new: "served == 0"},
		{name: "a node is ready for its region before it has caught up", dir: dir, file: file, rests: rests,
			test: test{dir, "^TestRegionServes$"}, old: "if !r.working[r.self] {", new: "if false {"},
		{name: "a node that has missed a change is ready for its region", dir: dir, file: file, rests: rests,
			test: test{dir, "^TestRegionWithNewerCatalog$"}, old: " && !slices.Contains(r.ahead, n)", new: ""},
		{name: "a stream is said to go on with members that confirm no names", dir: dir, file: file, rests: rests,
			test: test{dir, "^TestStreamsThatGoOn$"}, old: "s.accepts(n, log) && s.byID[n].report.CaughtUp", new: "s.accepts(n, log)"},
	}
}
