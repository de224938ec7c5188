package main

// tailMutants make a tail, a listener or a resent pipeline skip or double entries.
func tailMutants() []mutant {
	const query, reading, meets = "pgfront/query", "pgfront/reading", "a tail begins where its snapshot ends"
	begins, beside := test{"pgfront", "^TestTailBeginsAtSnapshot$"}, test{"pgfront", "^TestBesideTailIsPresent$"}
	keepsUp, once := test{"pgfront", "^TestKeptRowsKeepUp$"}, test{"pgfront", "^TestReadOnceBesideTail$"}
	return []mutant{
		{name: "tails: a tail begins when it is first read", dir: reading, file: "follow.go", rests: meets,
			test: begins, old: "if v.growing ||", new: "if true ||"},
		{name: "tails: a history grows beside its tail", dir: query, file: "interleave.go", rests: meets,
			test: begins, old: "m := atSnapshot", new: "m := besideTail"},
		{name: "tails: a computed name is pinned at its first turn", dir: query, file: "interleave.go", rests: meets,
			test: begins, old: "b.follows && !b.blocks", new: "b.follows && false"},
		{name: "tails: the left side computes a later start", dir: query, file: "follow.go", rests: meets,
			test: begins, old: "n.leftMoment = atSnapshot", new: "n.leftMoment = besideTail"},
		{name: "tails: a tail ignores its transaction's pin", dir: reading, file: "snapshot.go", rests: meets,
			test: test{"pgfront", "^TestTailInRepeatableRead$"}, old: " && kept.byKey[kept.keyOf(v)] == nil", new: ""},
		{name: "tails: look-ups stay at the snapshot", dir: reading, file: "snapshot.go", rests: "joins keep up",
			test: beside, old: "sn.growing[v].growing = true", new: ""},
		{name: "tails: a join reads its table once", dir: query, file: "join_tail.go", rests: "joins keep up",
			test: beside, old: "!side.all || it.node.endless", new: "false"},
		{name: "tails: a join adds old rows again", dir: query, file: "tail_refresh.go", rests: "joins keep up",
			test: keepsUp, old: `scan.boundEntries(">", before[0].Max)`, new: ""},
		{name: "tails: a hashed look-up becomes stale", dir: query, file: "plan_lookup.go", rests: "joins keep up",
			test: keepsUp, old: "stale && l.table != nil", new: "stale && false"},
		{name: "tails: the keys of EXISTS become stale", dir: query, file: "plan_walk.go", rests: "joins keep up",
			test: test{"pgfront", "^TestListedKeysKeepUp$"}, old: "q = h.values.of", new: "_ = h"},
		{name: "tails: each entry finds itself", dir: query, file: "tail_self.go", rests: "joins keep up",
			test: test{"pgfront", "^TestTailOfNewKeys$"}, old: "if len(keys) == 0 {", new: "if true {"},
		{name: "tails: a stream named at run time is not known as followed", dir: query, file: "tail_once.go", rests: meets,
			test: once, old: "r.followed[stream] || ", new: ""},
		{name: "tails: a join that is read once has the first entries", dir: query, file: "tail_once.go", rests: meets,
			test: once, old: "r.openAt(atSnapshot,", new: "r.openAt(besideTail,"},
		{name: "tails: EXCEPT has the first entries", dir: query, file: "plan_set_op.go", rests: meets,
			test: once, old: "r.enter(atSnapshot)", new: "r.enter(besideTail)"},
		{name: "tails: a subquery waits for the first entry", dir: query, file: "tail_once.go", rests: meets,
			test: once, old: "x.runOnce(&frame{run: r})", new: "_ = x"},
		{name: "tails: an overtaken tail starts again", dir: "pgfront", file: "overtaken.go", rests: meets,
			test: test{"pgfront", "^TestOvertakenTailIsNotRepeated$"}, old: "s.reads.TailPages() > followed", new: "followed < 0"},
		{name: "tails: a page overlaps its tail", dir: reading, file: "pages.go", rests: meets,
			test: begins, old: "p.until != nil &&", new: "false &&"},
		{name: "tails: a late tail says nothing", dir: query, file: "tail_start.go", rests: "late_tail",
			test: test{"pgfront", "^TestLateTail$"}, old: "c.scan.mayResume = true", new: ""},
		{name: "tails: a heartbeat overtakes a row", dir: "pgfront", file: "follow.go", rests: "a heartbeat is a position",
			test: test{"pgfront", "^TestHeartbeatIsNotAhead$"}, old: "min(known.Commit, limit)", new: "known.Commit"},
		{name: "tails: a resent pipeline goes on behind other data", dir: "pgfront", file: "retry.go", rests: "no gap",
			test: test{"pgfront", "^TestResentPipelineLeavesNoGap$"}, old: "s.pipeline.noteDiverged(desc.ID)", new: ""},
		{name: "tails: a listener waits for the ids of lost entries", dir: "pgfront", file: "listen_commits.go",
			rests: "LISTEN tells of every commit", test: test{"pgfront", "^TestListenAfterRecovery_Slow$"},
			old: "if f.history.Check() != nil {", new: "if false {"},
	}
}
