package main

// jobMutants break the search for a poison job, the cancellation of a running job, and the options that a restore
// keeps.
func jobMutants() []mutant {
	const dir = "consumer/queue"
	queue := func(name string) test { return test{dir, "^Test" + name + "$"} }
	return []mutant{
		{name: "jobs: a suspect's last attempt has neighbours", dir: dir, file: "suspects.go", rests: "W9",
			test: queue("PoisonIsFound"), old: "if !q.isWithinRetryFor(suspect) {", new: "if false {"},
		{name: "jobs: a last retry runs beside a suspect", dir: dir, file: "suspects.go", rests: "W9",
			test: queue("LastRetryAvoidsSuspects"), old: "p.suspects == 0 && ", new: ""},
		{name: "jobs: waiting suspects stop the cursor", dir: dir, file: "line.go", rests: "new entries do not wait for suspects",
			test: queue("SuspectsShare"), old: " - q.readyAgain", new: ""},
		{name: "jobs: a takeover forgets that a running entry is cancelled", dir: dir, file: "record.go", rests: "W8",
			test: queue("Model"), old: "if it.Cancelled {", new: "if false {"},
		{name: "jobs: a backup has only the options with fields", dir: "cmd/walle/backup", file: "options.go", rests: "a restore keeps options",
			test: test{"cmd/walle/backup", "^TestEveryOption$"}, old: `name != "members"`, new: `name == "members"`},
	}
}
