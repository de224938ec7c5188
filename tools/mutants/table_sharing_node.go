package main

// processorMutants let statements take the processors of the log, or of each other.
func processorMutants() []mutant {
	const first = "the log comes first"
	turns := test{"internal/turn", "^Test"}
	return []mutant{
		{name: "turns: no processor is left for the log", dir: "internal/turn", file: "scheduler.go",
			rests: first, test: turns, old: "max(1, s.processors/4)", new: "s.processors/4"},
		{name: "turns: a repeated scan has its grace each time", dir: "internal/turn", file: "taker.go",
			rests: first, test: turns, old: "t.afterLong || t.hadTurn", new: "t.hadTurn"},
	}
}
