package main

// boundMutants let a single statement crash a node, or keep running after it should have been stopped.
func boundMutants() []mutant {
	const rests, query = "no statement ends a node", "query"
	inQuery := func(run string) test { return test{query, run} }
	return []mutant{
		{name: "a window may be defined by itself", dir: query, file: "analyze_window.go", rests: rests,
			test: inQuery("^TestScripts$"), old: "followed < len(l.namedWindows)", new: "true"},
		{name: "planning does not look at its context", dir: query, file: "work.go", rests: rests,
			test: inQuery("^TestPlanningCanBeStopped$"), old: "\tstopIfEnded(ctx)\n", new: ""},
		{name: "planning does not look at the heap", dir: query, file: "work.go", rests: rests,
			test: inQuery("^TestPlanFitsIntoMemory$"), old: "w.steps < freeSteps ||", new: "true ||"},
		{name: "a WITH query adds nothing to the depth of its reader", dir: query, file: "analyze_from.go", rests: rests,
			test: inQuery("^TestDepthOfNames$"), old: "a.work.reach(c.depth)", new: ""},
		{name: "a recursive query nests a value without end", dir: query, file: "plan_recursive.go", rests: rests,
			test: inQuery("^TestValueDepthIsBounded$"), old: "datum.CheckDepth(v); err != nil", new: "datum.CheckDepth(v); false"},
		{name: "a FETCH runs the portal that it runs in", dir: "pgfront", file: "extended.go", rests: rests,
			test: test{"pgfront", "^TestWire$"}, old: "case p.entered, ", new: "case "},
		{name: "the parser gets a name of any length", dir: "pgfront/sql", file: "copies.go", rests: rests,
			test: test{"pgfront/sql", "^TestCopiesOfTheParser$"}, old: "dots == maxNameParts", new: "false"},
		{name: "the printer gets an expression of any depth", dir: "pgfront/sql", file: "print.go", rests: rests,
			test: test{"pgfront/sql", "^TestPrintedDepth$"}, old: "deeperThan(e.ProtoReflect(), maxPrintedDepth)", new: "false"},
		{name: "a descending walle.verify() holds all its rows", dir: "pgfront/verify", file: "replica.go", rests: rests,
			test: test{"pgfront/verify", "^TestRunsBackwards$"}, old: "max(first, last-(last-1)%border)", new: "first"},
		{name: "a panic ends the builder of an index", dir: "pgfront/index", file: "registry.go", rests: rests,
			test: test{"pgfront/index", "^TestEvaluatorSurvivesPanic$"}, old: "defer pgerror.Recover(&err)", new: "_ = pgerror.Recover"},
	}
}
