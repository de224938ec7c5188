package main

// tailMutants make a tail, a listener or a resent pipeline skip or duplicate entries.
func tailMutants() []mutant {
	const query, reading, meets = "query", "pgfront/reading", "a tail begins where its snapshot ends"
	begins, beside := test{"pgfront", "^TestTailBeginsAtSnapshot$"}, test{"pgfront", "^TestBesideTailIsPresent$"}
	keepsUp, refusals := test{"pgfront", "^TestKeptRowsKeepUp$"}, test{"pgfront", "^TestTailRefusals$"}
	const rule = "a stream is read at the snapshot, or anew for each entry"
	return []mutant{
		{name: "tails: a tail begins when it is first read", dir: reading, file: "follow.go", rests: meets,
			test: begins, old: "if v.growing ||", new: "if true ||"},
		{name: "tails: a computed name is pinned at its first turn", dir: query, file: "interleave.go", rests: meets,
			test: begins, old: "b.follows && !b.blocks", new: "b.follows && false"},
		{name: "tails: a tail ignores its transaction's pin", dir: reading, file: "snapshot.go", rests: meets,
			test: test{"pgfront", "^TestTailInRepeatableRead$"}, old: " && kept.byKey[kept.keyOf(v)] == nil", new: ""},
		{name: "tails: a join adds old rows again", dir: query, file: "tail_refresh.go", rests: "joins keep up",
			test: keepsUp, old: `scan.boundEntries(">", before[0].Max)`, new: ""},
		{name: "tails: a hashed look-up becomes stale", dir: query, file: "plan_lookup.go", rests: "joins keep up",
			test: keepsUp, old: "stale && l.table != nil", new: "stale && false"},
		{name: "tails: the keys of EXISTS become stale", dir: query, file: "plan_walk.go", rests: "joins keep up",
			test: test{"pgfront", "^TestListedKeysKeepUp$"}, old: "q = h.values.of", new: "_ = h"},
		{name: "tails: an INSERT has no snapshot for a computed name", dir: "pgfront/statement/insert", file: "plan.go", rests: meets,
			test: test{"pgfront", "^TestTailWithComputedNameHasSnapshot$"}, old: " || planner.HasTail()", new: ""},
		{name: "tails: an overtaken tail starts again", dir: "pgfront/statement", file: "overtaken.go", rests: meets,
			test: test{"pgfront", "^TestOvertakenTailIsNotRepeated$"}, old: "q != nil && q.Follows()", new: "false"},
		{name: "tails: a history grows beside its tail", dir: query, file: "interleave.go", rests: meets,
			test: begins, old: "atSnapshot(in)(r, outer)", new: "in.open(r, outer)"},
		{name: "tails: the left side computes a later start", dir: query, file: "join.go", rests: meets,
			test: begins, old: "openLeft = atSnapshot(n.left)", new: ""},
		{name: "tails: look-ups stay at the snapshot", dir: reading, file: "snapshot.go", rests: rule,
			test: beside, old: ".growing = true", new: ".growing = false"},
		{name: "tails: a join reads its table once", dir: query, file: "join_tail.go", rests: rule,
			test: beside, old: "if !side.all {", new: "if false {"},
		{name: "tails: a page misses the rows of its wait", dir: query, file: "tail_rule.go", rests: rule,
			test: test{"pgfront", "^TestPageFindsRowsOfItsWait$"}, old: "!a.hasTail && !a.hasPageBesideStream()", new: "!a.hasTail"},
		{name: "tails: a subquery is read once", dir: query, file: "tail_rule.go", rests: rule,
			test: refusals, old: "!keepsUp &&", new: "!keepsUp && false &&"},
		{name: "tails: a WITH query is read once", dir: query, file: "tail_rule.go", rests: rule,
			test: refusals, old: "n.cte.isShared() &&", new: "false &&"},
		{name: "tails: a start is looked up after a wait", dir: query, file: "tail_rule.go", rests: rule,
			test: refusals, old: "c.waited || c.uses[in].blocks", new: "c.waited || false"},
		{name: "tails: each entry finds itself", dir: query, file: "tail_trace.go", rests: rule,
			test: refusals, old: "|| as.negated || (isIn", new: "|| (isIn"},
		{name: "tails: a late tail skips entries", dir: reading, file: "follow.go", rests: meets,
			test: refusals, old: "spec.AsksEarlier ||", new: "false ||"},
		{name: "tails: a start beyond the end skips entries", dir: reading, file: "follow.go", rests: meets,
			test: refusals, old: "err == nil && first > next:", new: "false:"},
		{name: "tails: a heartbeat overtakes a row", dir: "pgfront/session", file: "follow.go", rests: "a heartbeat is a position",
			test: test{"pgfront", "^TestHeartbeatIsNotAhead$"}, old: "min(known.Commit, limit)", new: "known.Commit"},
		{name: "tails: a resent pipeline goes on behind other data", dir: "pgfront/statement/insert", file: "retry.go", rests: "no gap",
			test: test{"pgfront", "^TestResentPipelineLeavesNoGap$"}, old: "s.Pipeline().NoteDiverged(desc.ID)", new: ""},
		{name: "tails: a listener waits for the ids of lost entries", dir: "pgfront/session", file: "listen_commits.go",
			rests: "LISTEN tells of every commit", test: test{"pgfront", "^TestListenAfterRecovery_Slow$"},
			old: "if f.history.Check() != nil {", new: "if false {"},
	}
}
