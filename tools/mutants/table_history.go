package main

// historyMutants break the forgetting of old terms.
func historyMutants() []mutant {
	return []mutant{
		{name: "terms are forgotten that a member still needs", file: "forget.go", rests: "copies are kept", hunter: scripts,
			old: "least = min(least, r.forgetting.complete[i].commit)", new: "least = max(least, r.forgetting.complete[i].commit)"},
		{name: "a sole member forgets terms that it needs after damage", file: "forget.go", rests: "no loss", hunter: scripts,
			old: " || len(r.config.Nodes()) == 1 && !r.config.NeverShared() {", new: " {"},
		{name: "old terms are never forgotten", file: "log.go", rests: "bounded state", hunter: scripts,
			old: "r.state.History = r.shortened(m.History, out)", new: "r.state.History = m.History"},
		{name: "a log that is older than the history drops what it knows to be committed", file: "log.go", rests: "I5", hunter: scripts,
			old: "if r.settled() < r.forgottenBy(o) {", new: "if false {"},
	}
}
