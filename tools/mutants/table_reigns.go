package main

// reignMutants break the list of a stream's writers.
func reignMutants() []mutant {
	return []mutant{
		{name: "a replica does not store the list of reigns", file: "log.go", rests: truthful, hunter: seeds, quick: true,
			old: "r.state.Reigns = m.Reigns", new: ""},
		{name: "a claim extends the list of any promise", file: "reign_list.go", rests: truthful, hunter: seeds,
			old: "list := chosen.List", new: "list := chosen.List\n" +
				"for _, p := range w.peers { if p.promise != nil { list = p.promise.Reigns.List } }"},
		{name: "a reign that its log has not reached stays listed", file: "reign_list.go", rests: truthful, hunter: seeds,
			old: "r.state.Reigns.upTo(report.LogTerm)", new: "r.state.Reigns"},
		{name: "a summary brings a history without its reigns", file: "catchup.go", rests: truthful,
			test: test{"replication", "TestConversations/reigns/summary"}, old: "r.state.Reigns = m.Reigns", new: ""},
		{name: "any later claim continues a reign", file: "reign_list.go", rests: truthful, hunter: seeds,
			old: " && e.ending == 0 && e.renewed:", new: " && e.ending == 0:"},
		{name: "force on a straggler counts as the end of a reign", file: "reign_list.go", rests: truthful,
			test: test{"replication", "TestConversations/reigns/straggler"},
			old:  "noted.Ending > e.ending ||", new: "noted.Ending == EndingForced ||"},
	}
}
