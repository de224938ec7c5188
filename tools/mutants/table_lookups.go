package main

// lookUpMutants break the fast paths of small statements: the reader that followers share, the caches of index blocks,
// entries and plans, and the sequencer's early answers.
func lookUpMutants() []mutant {
	const sameEntries, sameAnswers = "a look-up returns what a scan does", "a client cannot tell a kept plan from a new one"
	followers, plans := test{"keys", "^TestFollowers$"}, test{"pgfront", "^TestKeptPlans_Slow$"}
	return []mutant{
		{name: "shortcut: a follower skips the entries before its subscription", dir: "keys", file: "follow.go",
			rests: sameEntries, test: followers, old: "case wanted.low < s.subscription.First():", new: "case false:"},
		{name: "shortcut: a full subscription passes the entry that did not fit", dir: "keys/fanout", file: "reader.go",
			rests: sameEntries, test: followers, old: "s.endedAfter = r.passed", new: "s.endedAfter = r.passed + 1"},
		{name: "shortcut: a kept block serves another segment", dir: "keys/segment", file: "blocks.go",
			rests: sameEntries, test: followers, old: " && kept.segment == *s", new: ""},
		{name: "shortcut: a comparison holds for the next replica", dir: "keys", file: "search.go",
			rests: sameEntries, test: test{"keys", "^TestReplacedReplica$"}, old: "*last == now", new: "last.entry == now.entry"},
		{name: "shortcut: a comparison outlasts the news of a recovery", dir: "keys", file: "search.go",
			rests: sameEntries, test: test{"keys", "^TestLateNewsOfRecovery$"}, old: "cfg.Engine.Recovered(s.id)", new: "0"},
		{name: "shortcut: a cached pack has uncommitted entries", dir: "engine", file: "picker.go",
			rests: sameEntries, test: test{"engine", "^TestPickBesideUncommitted$"}, old: " && pack.Last <= s.cacheable.Commit", new: ""},
		{name: "shortcut: a cached pack returns trimmed entries", dir: "engine", file: "picker.go",
			rests: sameEntries, test: test{"engine", "^TestPickCached$"}, old: " || !source.has(id)", new: ""},
		{name: "shortcut: a cached pack needs no checksums", dir: "engine", file: "picker.go",
			rests: sameEntries, test: test{"engine", "^TestPickBesideDamaged$"}, old: " || entry.Check() != nil", new: ""},
		{name: "shortcut: a cached pack outlasts a repair", dir: "replication/node", file: "progress.go",
			rests: sameEntries, test: test{"engine", "^TestPickAfterRepair$"}, old: "Edition{p, p.gaps.Load()}", new: "Edition{p, nil}"},
		{name: "shortcut: an early answer rests on an entry in flight", dir: "sequencer", file: "early.go",
			rests: "S13", test: test{"server/sim", "^TestEarlyAnswers$"}, old: "p.latest.entry > commit", new: "false"},
		{name: "shortcut: a plan outlives its settings", dir: "pgfront/session", file: "settings_owner.go",
			rests: sameAnswers, test: plans, old: "s.protocol.DropPlans()", new: ""},
		{name: "shortcut: a plan keeps the time of day", dir: "pgfront", file: "kept_statement.go",
			rests: sameAnswers, test: plans, old: "!p.readClock", new: "true"},
	}
}
